/** Plays stories of a service with a single primary on three nodes, and asks to which task the node "c" sends clients. */
import test from "ava";
import type { Endpoint } from "../../../src/agent/cluster-view.js";
import { judgePrimaries } from "../../../src/agent/link/primary-directory.js";
import { OwnRotation } from "../../../src/agent/network/rows/own-rotation.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import type { PrimaryAnswer } from "../../../src/model/readiness/primary-claims.js";
import { rotatedRow, type Standing } from "../../../src/model/readiness/rotation.js";
import { endpoint } from "../network/rows.js";

const { ENDPOINT_ACTIVE: ACTIVE, ENDPOINT_DRAINING: DRAINING } = EndpointState;

function row(id: string, standing: Standing | undefined, state = ACTIVE): Endpoint {
  return rotatedRow(endpoint({ id, taskId: id, serviceId: "s1", state }), standing);
}

/** A node that is cut off sees no other rows, and its own are withdrawn. One that is deaf only sees none. */
function play(story: string, now: () => number): string {
  const conditions = new Map<string, string>();
  const rowsAt = (at: string): readonly Endpoint[] =>
    [...nodes]
      .filter(([id]) => id === at || (conditions.get(id) !== "cut" && !/cut|deaf/.test(conditions.get(at) ?? "")))
      .flatMap(([id, own]) =>
        own.of(id) ? row(id, own.of(id), conditions.get(id) === "stops" ? DRAINING : ACTIVE) : [],
      );
  const start = (id: string) => new OwnRotation(() => rowsAt(id), now);
  const nodes = new Map(["a", "b", "c"].map((id) => [id, start(id)]));
  for (const step of `c no, ${story}`.split(", ")) {
    const [id = "", what = ""] = step.split(" ");
    const task = { id, serviceId: "s1" };
    const own = nodes.get(id)!;
    if (/^(yes|no|resigned)$/.test(what)) {
      own.answer(task, what as PrimaryAnswer, () => {});
      own.set(task, what === "yes" && own.of(id)?.claim?.taskId === id ? "primary" : "standby");
      own.confirm(task, () => {});
    } else if (what === "restarts") {
      nodes.set(id, start(id));
      nodes.get(id)!.restore(JSON.parse(JSON.stringify(own.saved)));
    } else if (what === "times-out") own.set(task, "standby");
    else if (what === "unhealthy") own.set(task, what);
    else conditions.set(id, what);
    for (const [at, node] of nodes) node.learnClaims(rowsAt(at), []);
  }
  const verdicts = judgePrimaries(rowsAt("c"));
  return rowsAt("c")
    .flatMap(({ id, state }) => (state === ACTIVE && !verdicts.has(id) ? id : []))
    .join();
}

const FAILOVER = "b no, a yes, a cut, b yes";
const STORIES: readonly (readonly [story: string, primary: string])[] = [
  [`${FAILOVER}, a deaf, a yes`, "b"],
  [`${FAILOVER}, a back, a yes, b yes`, "b"],
  [`${FAILOVER}, a times-out, a yes, a back, a yes`, "b"],
  [`${FAILOVER}, a no, a yes, a back, a yes`, "b"],
  [`${FAILOVER}, a back, a times-out, a yes`, "b"],
  [`${FAILOVER}, a back, a unhealthy, a yes`, "b"],
  [`${FAILOVER}, a back, a yes, a restarts, a yes`, "b"],
  [`${FAILOVER}, a back, a no, a yes, b yes`, "a"],
  [`${FAILOVER}, a back, a no, a restarts, a yes`, "a"],
  [`${FAILOVER}, a back, b no, a yes`, ""],
  [`${FAILOVER}, a back, b times-out, a yes, b yes`, "b"],
  [`${FAILOVER}, a back, c resigned, a yes`, "b"],
  [`${FAILOVER}, a back, b resigned, a yes`, "a"],
  [`${FAILOVER}, b resigned, b yes, a back, a yes`, "b"],
  [`${FAILOVER}, b cut, a deaf, a yes`, ""],
  [`${FAILOVER}, b cut, c restarts, a back, a restarts, a yes`, ""],
  [`${FAILOVER}, b cut, c yes, a back, b back, a yes, b yes`, "c"],
  ["a cut, a yes, b yes, a back, a yes, b yes", "b"],
  ["a yes, b yes, b yes", "a"],
  ["a yes, b yes, a stops, b yes", "b"],
  ["a yes, b yes, a cut, b yes", "b"],
];

for (const [story, primary] of STORIES) {
  test(`${story}: ${primary || "none"}`, (t) => {
    let nowMs = 0;
    t.is(
      play(story, () => 1000 * ++nowMs),
      primary,
    );
    t.is(
      play(story, () => 0),
      primary,
      "with clocks that stand still",
    );
  });
}

test("of the rows that a leader has built, only that of the stored claim counts", (t) => {
  const rows = ["a", "b"].map((id) => row(id, { readiness: "primary", term: 0, hasPrimaryCheck: true }));
  const earlier = row("c", { readiness: "standby", term: 5, hasPrimaryCheck: true });
  t.deepEqual(
    [...judgePrimaries([...rows, earlier], { term: 7, taskId: "b", isResigned: false })],
    [["a", "replaced"]],
  );
});
