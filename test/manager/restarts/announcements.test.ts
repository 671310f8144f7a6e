/** Tests announced restarts with a whole manager on a manual clock. */
import test, { type ExecutionContext } from "ava";
import { ClusterSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { RestartsService } from "../../../src/api/generated/tswarm/v1/restarts.js";
import { FIRST_LEVEL, levelObstacles } from "../../../src/model/nodes/levels.js";
import {
  FOR_DOWNGRADE,
  restartAnnouncement,
  withAnnouncement,
  withLongPeriod,
  withOwnPeriod,
} from "../../../src/model/nodes/restarts.js";
import { ManagerGroup } from "../manager-group.js";
import { nodeId, TestCluster } from "../test-cluster.js";

/** The calls over the manager's socket come from its own node, which is the first. */
async function oneNode(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1);
  const node = () => cluster.manager.store.view((read) => read.get("node", nodeId(1)))!;
  const status = () => `${NodeState[node().status!.state]} ${node().status!.message}`.trim();
  return { cluster, node, status };
}

test("a node that has announced a restart is down after two minutes", async (t) => {
  const { cluster, status } = await oneNode(t);
  await cluster.call(RestartsService.announce, { instance: "old" });
  await cluster.pass(115_000, []);
  t.is(status(), "DISCONNECTED tswarmd is restarting");
  await cluster.pass(10_000, []);
  t.is(status(), "DOWN heartbeat failure");
});

test("the next daemon ends the announcement, so that its stop is noticed as usual", async (t) => {
  const { cluster, node, status } = await oneNode(t);
  await cluster.call(RestartsService.announce, { instance: "old" });
  await cluster.pass(60_000, []);
  await cluster.join(1);
  t.is(restartAnnouncement(node()), undefined);
  await cluster.pass(20_000, []);
  t.is(status(), "DOWN heartbeat failure");
});

test("tsctl's announcement outlasts new sessions, and expires if nobody withdraws it", async (t) => {
  const { cluster, node } = await oneNode(t);
  await cluster.manager.store.update((tx) => {
    const own = tx.get("node", nodeId(1))!;
    tx.update("node", { ...own, spec: withAnnouncement(own.spec, "tsctl upgrade") });
  });
  const agent = await cluster.join(1);
  await cluster.pass(890_000, [agent]);
  t.is(restartAnnouncement(node()), "tsctl upgrade");
  await cluster.pass(15_000, [agent]);
  t.is(restartAnnouncement(node()), undefined);
});

test("the level cannot rise while a node is being downgraded, also when its daemon announces the restart", async (t) => {
  const { cluster, node } = await oneNode(t);
  const outdated = () => levelObstacles([node()], FIRST_LEVEL).outdated.length;
  t.is(outdated(), 0);
  await cluster.manager.store.update((tx) => {
    const own = tx.get("node", nodeId(1))!;
    tx.update("node", { ...own, spec: withAnnouncement(own.spec, `${FOR_DOWNGRADE}now`) });
  });
  t.is(outdated(), 1);
  await cluster.call(RestartsService.announce, { instance: "old" });
  await cluster.pass(60_000, []);
  t.is(outdated(), 1);
});

test("a node cannot store arbitrary text as its announcement", async (t) => {
  const { cluster } = await oneNode(t);
  await t.throwsAsync(cluster.call(RestartsService.announce, { instance: "x".repeat(65) }), {
    message: /no valid ID of a tswarmd process/,
  });
});

const withSeconds = (seconds: number, spec = ClusterSpec.fromPartial({ annotations: {} })): ClusterSpec => ({
  ...spec,
  dispatcher: { heartbeatPeriod: { seconds, nanos: 0 } },
});

test("the long heartbeat period is undone exactly, also after a second run, unless the operator has set another", (t) => {
  const own = withSeconds(7);
  const long = withLongPeriod(own)!;
  t.is(long.dispatcher?.heartbeatPeriod?.seconds, 40);
  t.deepEqual(withOwnPeriod(withLongPeriod(long)), own);
  t.deepEqual(withOwnPeriod(withSeconds(9, long)), withSeconds(9));
  t.is(withOwnPeriod(own), undefined);
  t.is(withLongPeriod(withSeconds(60)), undefined);
});

test("a stored period that an old tsctl had begun to shorten is undone too", (t) => {
  t.deepEqual(withOwnPeriod(withSeconds(16, withLongPeriod(withSeconds(5)))), withSeconds(5));
});

test("a new leader restores the heartbeat period that an interrupted upgrade has left", async (t) => {
  const group = await ManagerGroup.start(t, 2);
  const leader = await group.leader();
  await leader.manager.store.update((tx) => {
    const [cluster] = tx.all("cluster");
    tx.update("cluster", { ...cluster!, spec: withLongPeriod(withSeconds(30, cluster!.spec)) });
  });
  t.is(leader.cluster?.spec?.dispatcher?.heartbeatPeriod?.seconds, 40);
  const [next] = await group.followers();
  await group.transferLeadership(next!);
  await group.until("the period is back", () => next!.cluster?.spec?.dispatcher?.heartbeatPeriod?.seconds === 30);
});
