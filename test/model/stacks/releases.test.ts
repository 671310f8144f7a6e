/** Tests which releases are kept, and which one a rollback returns to. */
import test from "ava";
import {
  Release_Doubt as Doubt,
  Release,
  Release_State as State,
} from "../../../src/api/generated/tswarm/v1/releases.js";
import { expiredReleases, keptReleases, previousRelease } from "../../../src/model/stacks/releases.js";

const STATES = { ok: State.DEPLOYED, found: State.FOUND, failed: State.FAILED, lost: State.UNFINISHED };

/** Reads "ok failed ok:1", where the last release is a rollback to the first. */
function releases(text: string): readonly Release[] {
  return text.split(" ").map((word, at) => {
    const [state, restores = "0"] = word.split(":") as [keyof typeof STATES, string?];
    return Release.fromPartial({ number: at + 1, state: STATES[state], origin: { restores: Number(restores) } });
  });
}

const TARGETS: readonly (readonly [string, number | undefined])[] = [
  ["ok", undefined],
  ["failed failed", undefined],
  ["found ok", 1],
  ["ok ok failed", 2],
  ["ok failed lost ok", 1],
  ["ok ok ok ok:2", 1],
  ["ok ok ok:1", undefined],
  ["ok ok ok failed:2", 2],
  ["ok ok ok ok:2 ok", 4],
  ["ok ok ok ok:2 ok ok:4", 1],
];

for (const [history, target] of TARGETS) {
  test(`after "${history}" a rollback returns to ${target ?? "nothing"}`, (t) => {
    t.is(previousRelease(releases(history)), target);
  });
}

test("failed releases push no good one out", (t) => {
  const all = releases(`ok ok ok ok ok ok${" failed".repeat(21)}`);
  const numbers = (some: readonly Release[]) => some.map(({ number }) => number);
  t.deepEqual(numbers(keptReleases(all)), [2, 3, 4, 5, 6]);
  t.deepEqual(numbers(expiredReleases(all)), [1, 7]);
});

test("releases that do not converge push out neither the one to return to nor the target of a rollback", (t) => {
  const all = releases("ok ok ok ok ok ok ok ok lost:2").map((one) =>
    [1, 8].includes(one.number) ? one : { ...one, doubt: Doubt.BROKEN },
  );
  t.deepEqual(
    keptReleases(all).map(({ number }) => number),
    [1, 2, 4, 5, 6, 7, 8],
  );
  t.is(previousRelease(all.slice(0, -1)), 1);
});
