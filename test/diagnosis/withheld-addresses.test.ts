/** Tests how `why` explains a full network whose running tasks hold fewer addresses than it has. */
import test from "ava";
import { Network, NetworkAttachment, type Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node, service, task } from "./sample-cluster.js";

/** It gives out one address. */
const TINY = Network.fromPartial({
  id: "tiny",
  spec: { annotations: { name: "tiny" } },
  ipam: { configs: [{ subnet: "10.9.0.0/30", gateway: "10.9.0.1" }] },
});
const [OLD, WEB] = [service("old"), service("web")];

function holder(on: string): Task {
  const networks = [NetworkAttachment.fromPartial({ network: TINY, addresses: ["10.9.0.2/30"] })];
  return { ...task(OLD, { on }), networks };
}

function causeWith(holders: readonly Task[]): string {
  const waiting = task(WEB, { state: TaskState.NEW, err: "no available IP addresses in network tiny (10.9.0.0/30)" });
  const nodes = [node("h1"), node("h2", { status: { state: NodeState.DOWN } })];
  const snapshot = snapshotOf({ nodes, networks: [TINY], services: [WEB], tasks: [waiting, ...holders] });
  return findProblems(snapshot, NOW_MS).find(({ kind }) => kind === "network-full")!.cause;
}

test("why names the node that is down, and whose task keeps an address", (t) => {
  t.regex(causeWith([holder("h2")]), /reserves an address for tasks on h2, which is down, until that node is back/);
});

test("an address that a task on a ready node uses needs no explanation", (t) => {
  t.notRegex(causeWith([holder("h1")]), /keeps|released/);
  t.notRegex(causeWith([holder("h1"), holder("h2")]), /keeps|released/);
});

test("why says that an address which nothing holds is free soon", (t) => {
  t.regex(causeWith([]), /released addresses can be reused after a minute/);
});
