/** One of Docker's managers may lead from the moment at which it is a member, so the store must be ready for it before. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { status } from "@grpc/grpc-js";
import test from "ava";
import { LeaveRequest, RaftMembershipService } from "../../../src/api/generated/docker/swarmkit/v1/raft.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { writeStatuses } from "../../../src/manager/membership/manager-status-reconciler.js";
import { containerOf } from "../../../src/model/workload.js";
import { callUnary, openChannel } from "../../../src/rpc/client-call.js";
import { grpcTarget } from "../../../src/security/transport.js";
import { admit, agentIdentity } from "../admitted-nodes.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

const REPLICAS = 3000;

function web(more: object) {
  return processService("web", REPLICAS, { task: { runtime: { $case: "container", value: { image: "a", ...more } } } });
}

test("before a dockerd that has not registered becomes a member, tasks have its form, and statuses stay cleared", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store, raft, remotePort } = cluster.manager;
  const { id } = await cluster.createService(web({}));
  await cluster.until("the tasks exist", () => cluster.tasks(id).length === REPLICAS);
  // The default is spelled out, which only Docker takes for a change.
  await cluster.updateService(id, () => web({ stopGracePeriod: { seconds: 10 } }));
  await admit(store, nodeId(2), NodeRole.MANAGER);
  await cluster.manager.idle();
  const observe = () => ({
    oldForms: cluster.tasks(id).filter(({ spec }) => !containerOf(spec)?.stopGracePeriod).length,
    statuses: store.view((read) => read.all("node")).filter(({ managerStatus }) => managerStatus).length,
  });
  t.deepEqual(observe(), { oldForms: REPLICAS, statuses: 1 });

  // The leader's last step before it adds a member is to connect to it.
  let atProbe: ReturnType<typeof observe> | undefined;
  const joiner = createServer((socket) => {
    atProbe ??= observe();
    socket.destroy();
  }).listen(0, "127.0.0.1");
  t.teardown(() => joiner.close());
  await once(joiner, "listening");
  const credentials = agentIdentity(store, nodeId(2), NodeRole.MANAGER).channelCredentials();
  const client = openChannel(grpcTarget(`127.0.0.1:${remotePort}`), credentials, true);
  t.teardown(() => client.close());
  const addr = `127.0.0.1:${(joiner.address() as AddressInfo).port}`;
  await t.throwsAsync(callUnary(client, RaftMembershipService.join, { addr }, { timeoutMs: 60_000 }), {
    message: /joining manager cannot be reached/,
  });
  t.deepEqual(atProbe, { oldForms: 0, statuses: 0 });
  await writeStatuses(store, raft!);
  t.is(observe().statuses, 0);
});

test("a demoted node cannot join Raft with the manager's certificate that it still has", async (t) => {
  const { store, raft, remotePort } = (await TestCluster.start(t, 0)).manager;
  await admit(store, nodeId(2), NodeRole.MANAGER);
  const credentials = agentIdentity(store, nodeId(2), NodeRole.MANAGER).channelCredentials();
  await store.update((tx) => {
    const node = tx.get("node", nodeId(2))!;
    tx.update("node", { ...node, spec: { ...node.spec!, desiredRole: NodeRole.WORKER } });
  });
  const client = openChannel(grpcTarget(`127.0.0.1:${remotePort}`), credentials, true);
  t.teardown(() => client.close());
  const addr = `127.0.0.1:${remotePort}`;
  await t.throwsAsync(callUnary(client, RaftMembershipService.join, { addr }, { timeoutMs: 60_000 }), {
    code: status.PERMISSION_DENIED,
  });
  t.is(raft!.members().length, 1);
});

test("the last manager is not taken out of Raft", async (t) => {
  const { store, raft, remotePort } = (await TestCluster.start(t, 0)).manager;
  const credentials = agentIdentity(store, nodeId(1), NodeRole.MANAGER).channelCredentials();
  const client = openChannel(grpcTarget(`127.0.0.1:${remotePort}`), credentials, true);
  t.teardown(() => client.close());
  const request = LeaveRequest.fromPartial({ node: { nodeId: nodeId(1) } });
  await t.throwsAsync(callUnary(client, RaftMembershipService.leave, request, { timeoutMs: 60_000 }), {
    code: status.FAILED_PRECONDITION,
    message: /last manager/,
  });
  t.is(raft!.members().length, 1);
  t.is(store.view((read) => read.get("node", nodeId(1)))?.spec?.desiredRole, NodeRole.MANAGER);
});
