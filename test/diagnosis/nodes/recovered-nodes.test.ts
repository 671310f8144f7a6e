/** Tests that the advice after a recovery is safe to follow. */
import test from "ava";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Recovery } from "../../../src/api/generated/tswarm/v1/recovery.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { DOWN, idOf, manager, NOW_MS, node, pending, problemLine, service } from "../sample-cluster.js";

type Objects = Parameters<typeof snapshotOf>[0];

function problems(objects: Objects, recovery: Parameters<typeof Recovery.fromPartial>[0]) {
  return findProblems(snapshotOf({ ...objects, holds: { recovery: Recovery.fromPartial(recovery) } }), NOW_MS);
}

const DROPPED = { droppedManagerIds: [idOf("h2")] };
const AS_MANAGER = { spec: { desiredRole: NodeRole.MANAGER } };
const STARTS_IT = /start it first|systemctl status/;

for (const [title, fields, command] of [
  ["is down", { ...DOWN, ...AS_MANAGER }, "tsctl node demote h2"],
  ["is not responding", { status: { state: NodeState.UNKNOWN }, ...AS_MANAGER }, "tsctl node demote h2"],
  ["was demoted", DOWN, "tsctl node rm --force h2"],
] as const) {
  test(`a dropped manager that ${title} is to be removed, and not started`, (t) => {
    const db = service("db", { placement: { constraints: ["node.hostname==h2"] } });
    const tasks = [pending(db, "no suitable node (scheduling constraints not satisfied on 1 node)")];
    const found = problems({ nodes: [manager("h1"), node("h2", fields)], services: [db], tasks }, DROPPED);
    t.is(found[0]!.command, command);
    t.regex(found[0]!.cause, /must not start again with its old state/);
    t.notRegex(found.map(problemLine).join("\n"), STARTS_IT);
  });
}

test("a dropped manager is not listed among the workers that are to be started", (t) => {
  const down = ["h2", "w1", "w2", "w3", "w4", "w5"].map((name) => node(name, DOWN));
  const lines = problems({ nodes: [manager("h1"), ...down] }, DROPPED).map(problemLine);
  t.deepEqual(
    lines.map((line) => [line.includes("h2"), STARTS_IT.test(line)]),
    [
      [false, true],
      [true, false],
    ],
  );
});

for (const [hasNewTasks, severity, command] of [
  [true, "error", "tsctl node update --availability active h2"],
  [false, "warning", "tsctl node ls"],
] as const) {
  test(`a restored drain of a node ${hasNewTasks ? "with" : "without"} new tasks has the severity ${severity}`, (t) => {
    const nodes = [manager("h1"), node("h2", { spec: { availability: Availability.DRAIN } })];
    const services = [{ id: "web", name: "shop_web", stack: "shop", newerNodeIds: hasNewTasks ? [idOf("h2")] : [] }];
    const [first] = problems({ nodes }, { setAside: [{ nodeId: idOf("h2"), hasNewTasks }], services });
    t.like(first, { kind: "drain-restored", severity, command });
  });
}
