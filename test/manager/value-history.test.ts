/** Tests the limits of the history of a project's values. */
import test from "ava";
import {
  ProjectValue_Kind as Kind,
  type ProjectValue,
  ValueHistory,
} from "../../src/api/generated/tswarm/v1/replaced_values.js";
import {
  compareValues,
  KEPT_VALUES,
  MAX_ENTRIES,
  withChange,
} from "../../src/manager/features/stacks/replaced-values/value-history.js";
import { shortDigest } from "../../src/rollout/plan/service-values.js";

function secret(name: string, version: number): ProjectValue {
  return { kind: Kind.SECRET, name, service: "shop_web", digest: shortDigest(`${version}`) };
}

function historyOf(writes: readonly (readonly ProjectValue[])[]): ValueHistory {
  return writes.reduce<ValueHistory>(
    (history, after) => withChange(history, { before: [], after, reason: "update" }, { author: "", time: undefined }),
    ValueHistory.fromPartial({ project: "shop" }),
  );
}

function isReplaced(history: ValueHistory, value: ProjectValue): boolean {
  return compareValues(history, { project: "shop", checkout: "a", values: [value] }, new Map()).replaced.length > 0;
}

test("only the last values of a secret are kept", (t) => {
  const history = historyOf(Array.from({ length: KEPT_VALUES + 1 }, (_, version) => [secret("key", version)]));
  t.is(history.entries.length, KEPT_VALUES);
  t.deepEqual(
    [0, 1, KEPT_VALUES].map((version) => isReplaced(history, secret("key", version))),
    [false, true, false],
  );
});

test("values that have never changed do not push out a replaced one", (t) => {
  const many = Array.from({ length: 2 * MAX_ENTRIES }, (_, number) => secret(`key${number}`, 0));
  const history = historyOf([[secret("key", 0)], [secret("key", 1)], many]);
  t.is(history.entries.length, MAX_ENTRIES);
  t.true(isReplaced(history, secret("key", 0)));
});
