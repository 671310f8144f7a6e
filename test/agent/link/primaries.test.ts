/** Tests which rows follow from what the checks say, and which primaries a node still uses. */
import test from "ava";
import type { Endpoint } from "../../../src/agent/cluster-view.js";
import { judgePrimaries } from "../../../src/agent/link/primary-directory.js";
import { OwnRotation } from "../../../src/agent/network/rows/own-rotation.js";
import { destinations } from "../../../src/agent/network/wanted/virtual-services.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import type { Readiness } from "../../../src/model/readiness/readiness.js";
import { rotatedRow } from "../../../src/model/readiness/rotation.js";
import { endpoint } from "../network/rows.js";

const { ENDPOINT_CONNECTED: CONNECTED, ENDPOINT_ACTIVE: ACTIVE, ENDPOINT_DRAINING: DRAINING } = EndpointState;
const TASK = { id: "a", serviceId: "s1" };

/** Reads "a primary 2 unreachable": a task, its role and its term. */
function row(text: string): Endpoint {
  const [id = "", readiness, term, ...more] = text.split(" ");
  const plain = endpoint({ id, state: more.includes("stopping") ? DRAINING : ACTIVE });
  const standing = { readiness: readiness as Readiness, term: Number(term), hasPrimaryCheck: true };
  return { ...rotatedRow(plain, standing), isUnreachable: more.includes("unreachable") };
}

const STATES: readonly (readonly [readonly Readiness[], running: EndpointState, stopping: EndpointState])[] = [
  [["unhealthy"], DRAINING, DRAINING],
  [["unhealthy", "ready"], ACTIVE, DRAINING],
  [["standby"], CONNECTED, CONNECTED],
  [["standby", "primary"], ACTIVE, DRAINING],
  [["primary", "standby"], CONNECTED, CONNECTED],
  [["primary", "unhealthy"], CONNECTED, CONNECTED],
  [["standby", "unhealthy", "primary"], ACTIVE, DRAINING],
];

for (const [told, running, stopping] of STATES) {
  test(`a task that was ${told.join(", then ")} has a state that tells which traffic it gets`, (t) => {
    const own = new OwnRotation(() => [], Date.now);
    for (const readiness of told) t.true(own.set(TASK, readiness));
    const rows = [CONNECTED, ACTIVE, DRAINING].map((state) => rotatedRow(endpoint({ id: "a", state }), own.of("a")));
    t.deepEqual(
      rows.map(({ state, rotation }) => [state, rotation?.isStopping]),
      [
        [CONNECTED, undefined],
        [running, false],
        [stopping, true],
      ],
    );
  });
}

test("a task that has always been ready has the rows and the checkpoint of any other", (t) => {
  const own = new OwnRotation(() => [], Date.now);
  t.false(own.set(TASK, "ready"));
  t.deepEqual([own.of("a"), own.saved], [undefined, undefined]);
});

test("a standby is no backend, not even when the primary cannot be reached", (t) => {
  const rows = [{ ...row("a primary 1 unreachable"), address: "10.0.1.9" }, row("b standby 0")];
  t.deepEqual(destinations(rows), [{ address: "10.0.1.9", weight: 1, abortsClients: true }]);
});

const VERDICTS: readonly (readonly [rows: string, verdicts: string])[] = [
  ["a primary 1, b standby 0", ""],
  ["a primary 1 unreachable, b standby 0", ""],
  ["a primary 2, b primary 2", ""],
  ["a primary 1, b primary 2", "a doubted"],
  ["a primary 1 stopping, b primary 2", "a doubted"],
  ["a primary 1 unreachable, b primary 2", "a replaced"],
  ["a primary 1, b primary 2 unreachable", "a doubted"],
  ["a primary 1, b standby 2", "a doubted"],
  ["a primary 2 unreachable, b primary 2", "a doubted"],
  ["a primary 2 unreachable, b primary 2 stopping", ""],
  ["a primary 2 unreachable, b primary 2 unreachable", ""],
  ["a ready 0, b primary 2", ""],
];

for (const [rows, expected] of VERDICTS) {
  test(`${rows}: ${expected || "no verdict"}`, (t) => {
    const verdicts = [...judgePrimaries(rows.split(", ").map(row))];
    t.is(verdicts.map((one) => one.join(" ")).join(", "), expected);
  });
}

test("a new primary outbids the others even if its clock is behind, and an old one catches up only by a check", (t) => {
  let rows = [row("b primary 500"), { ...row("x primary 900"), serviceId: "other" }];
  const own = new OwnRotation(
    () => rows,
    () => 100,
  );
  let asked = 0;
  const pass = () => own.confirm(TASK, () => asked++);
  own.set(TASK, "primary");
  t.deepEqual([pass(), own.of("a")?.term], [false, 501]);
  rows = [row("b primary 600")];
  own.rowsChanged(rows);
  own.rowsChanged(rows);
  t.deepEqual([asked, own.set(TASK, "primary"), own.of("a")?.term], [1, false, 501]);

  const restarted = new OwnRotation(() => rows, Date.now);
  restarted.restore(JSON.parse(JSON.stringify(own.saved)));
  t.is(restarted.of("a")?.term, 501);
  t.deepEqual([restarted.confirm(TASK, () => {}), restarted.of("a")?.term], [true, 600]);
  t.deepEqual([pass(), own.of("a")?.term], [true, 600]);
});
