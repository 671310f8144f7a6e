/** Tests what the leader writes, and what `why` then says, about a node whose handshakes fail. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, type NodeStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { timestampOf } from "../../../src/api/time.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { RESTARTING, SILENT } from "../../../src/manager/dispatcher/node-liveness.js";
import { type HandshakeFacts, plannedStatus } from "../../../src/manager/features/monitoring/handshakes/plan.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";

const NOW_MS = 1_800_000_000_000;
const QUIET: HandshakeFacts = {
  rejection: undefined,
  ownFault: undefined,
  isRotating: false,
  sinceMs: 0,
  nowMs: NOW_MS,
};
const DOWN = { state: NodeState.DOWN, message: "heartbeat failure" };
const OF_NODE = "TLS handshakes fail, because the node's certificate is rejected (bad name)";
const OF_LEADER = "TLS handshakes fail, because the leader's certificate is rejected (bad usage)";

const rejected = (agoMs: number) => ({ rejection: { reason: "bad name", atMs: NOW_MS - agoMs } });
const nodeWith = (status: Partial<NodeStatus>) =>
  Node.fromPartial({
    id: "n",
    status,
    meta: { updatedAt: timestampOf(NOW_MS - 10_000) },
    description: { hostname: "h2" },
  });
const NOTED = plannedStatus(nodeWith(DOWN), { ...QUIET, ...rejected(0) })!;

const ROWS: readonly (readonly [string, Partial<NodeStatus>, Partial<HandshakeFacts>, string | undefined])[] = [
  ["a node that is simply down", DOWN, {}, undefined],
  ["a node that was just rejected", DOWN, rejected(1000), OF_NODE],
  ["a node that is not down yet", { state: NodeState.UNKNOWN }, rejected(1000), OF_NODE],
  ["a node that is ready", { state: NodeState.READY }, rejected(1000), undefined],
  ["a node that restarts", RESTARTING, rejected(1000), undefined],
  ["a node that has the note", NOTED, rejected(1000), undefined],
  ["a node that has the note when a rotation begins", NOTED, { ...rejected(1000), isRotating: true }, OF_NODE],
  ["a node that has stopped trying", NOTED, rejected(61_000), "heartbeat failure"],
  ["a note that a new leader cannot judge yet", NOTED, { sinceMs: NOW_MS - 5000 }, undefined],
  ["a host that fell silent after its rejection", SILENT, rejected(20_000), undefined],
  ["a silent host that has called since", SILENT, rejected(1000), OF_NODE],
  ["a node under a leader that fails", DOWN, { ownFault: "bad usage" }, OF_LEADER],
  ["a silent host under such a leader", SILENT, { ownFault: "bad usage" }, undefined],
];

for (const [name, status, facts, message] of ROWS) {
  test(`the status of ${name}`, (t) => {
    const planned = plannedStatus(nodeWith(status), { ...QUIET, ...facts });
    t.deepEqual(planned && [planned.state, planned.message], message && [status.state, message]);
  });
}

test("why names the handshakes, and advises a rotation only to replace another", (t) => {
  for (const state of [NodeState.DOWN, NodeState.UNKNOWN]) {
    for (const isRotating of [true, false]) {
      const status = plannedStatus(nodeWith({ state }), { ...QUIET, ...rejected(0), isRotating })!;
      const [problem] = findProblems(snapshotOf({ nodes: [nodeWith(status)] }), NOW_MS);
      t.true(problem?.cause.startsWith(OF_NODE), problem?.cause);
      t.notRegex(problem!.cause, /\boff\b/);
      t.is(problem!.command === "tsctl ca --rotate", isRotating);
    }
  }
});
