/** Tests the network attachments behind `docker run --network NAME` against a whole manager. */
import type { Client } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { ResourceAllocatorService } from "../../../src/api/generated/docker/swarmkit/v1/resource.js";
import { NodeSpec_Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NetworkAttachmentConfig, NodeRole, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ContainerNetworksService } from "../../../src/api/generated/tswarm/v1/attachment.js";
import { NetworkChangesService } from "../../../src/api/generated/tswarm/v1/network_changes.js";
import { MAX_ATTACHMENTS_PER_NODE } from "../../../src/manager/resource-allocator/resource-allocator.js";
import { bareAddress } from "../../../src/model/network/address.js";
import { callUnary, openChannel, type UnaryMethod } from "../../../src/rpc/client-call.js";
import { outcomeOf } from "../../rpc/call-outcome.js";
import { admit, agentIdentity } from "../admitted-nodes.js";
import { FakeAgent } from "../fake-agent.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

const DOCKER = { engine: { engineVersion: "28.5.2", plugins: [{ type: "Network", name: "overlay" }] } };
const { attachNetwork, detachNetwork } = ResourceAllocatorService;

interface DockerNode {
  readonly agent: FakeAgent;
  readonly client: Client;
}

async function dockerNode(t: ExecutionContext, cluster: TestCluster, number: number): Promise<DockerNode> {
  const { store, remotePort } = cluster.manager;
  await admit(store, nodeId(number), NodeRole.WORKER);
  const credentials = agentIdentity(store, nodeId(number)).channelCredentials();
  const agent = new FakeAgent(`127.0.0.1:${remotePort}`, nodeId(number), `docker${number}`, credentials);
  agent.more = DOCKER;
  cluster.agents.push(agent);
  await agent.start();
  const client = openChannel(`dns:127.0.0.1:${remotePort}`, credentials, true);
  t.teardown(() => client.close());
  return { agent, client };
}

const call = <Request, Response>({ client }: DockerNode, method: UnaryMethod<Request, Response>, request: Request) =>
  callUnary(client, method, request, { timeoutMs: 60_000 });

const attach = (node: DockerNode, target: string, ...addresses: readonly string[]) =>
  call(node, attachNetwork, { config: NetworkAttachmentConfig.fromPartial({ target, addresses }), containerId: "c1" });

const taskOf = (cluster: TestCluster, id: string) => cluster.manager.store.view((read) => read.get("task", id));

test("a container is attached with an address, its node has one too, and both are free when it is detached", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  const network = await cluster.createNetwork("shared", { attachable: true });
  const { attachmentId } = await attach(node, "shared", "10.0.1.50");
  const attachmentCount = () => node.agent.node?.attachments.length ?? 0;
  await cluster.until("the node has its orders", () => node.agent.tasks.has(attachmentId) && attachmentCount() === 2);
  const task = node.agent.tasks.get(attachmentId)!;
  t.is(task.networks[0]?.network?.id, network.id);
  t.deepEqual(task.networks[0]?.addresses, ["10.0.1.50/24"]);
  t.deepEqual(task.spec?.runtime, { $case: "attachment", value: { containerId: "c1" } });
  t.deepEqual(task.networks[0]?.network?.ipam?.driver?.options, {}, "what concerns managers alone stays there");
  const attachments = node.agent.node!.attachments.map(({ network: one, addresses }) => [
    one?.spec?.annotations?.name,
    ...addresses,
  ]);
  t.deepEqual(attachments, [
    ["ingress", "10.0.0.3/24"],
    ["shared", "10.0.1.2/24"],
  ]);
  await cluster.until("it runs", () => taskOf(cluster, attachmentId)?.status?.state === TaskState.RUNNING);
  t.regex(
    await outcomeOf(cluster.call(ControlService.removeNetwork, { networkId: network.id, name: "" })),
    /FAILED_PRECONDITION: network shared is in use by task/,
  );
  await call(node, detachNetwork, { attachmentId });
  await cluster.until("it is gone", () => !node.agent.tasks.has(attachmentId) && attachmentCount() === 1);
  await cluster.call(ControlService.removeNetwork, { networkId: network.id, name: "" });
  t.is(
    cluster.manager.store.view((read) => read.get("network", network.id)),
    undefined,
  );
});

test("one attachment has all networks of a container, or none of them", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  for (const name of ["shop", "stock"]) await cluster.createNetwork(name, { attachable: true });
  await cluster.createNetwork("services");
  await cluster.manager.idle();
  const attachAll = (...targets: readonly string[]) => {
    const networks = targets.map((target) =>
      NetworkAttachmentConfig.fromPartial({ target, aliases: [`in-${target}`] }),
    );
    return call(node, ContainerNetworksService.attachAll, { networks, containerId: "c1" });
  };
  const { attachmentId } = await attachAll("shop", "stock");
  await cluster.until("the node has its orders", () => node.agent.tasks.has(attachmentId));
  const held = node.agent.tasks.get(attachmentId)!.networks;
  t.deepEqual(
    held.map(({ network, aliases, addresses }) => [network?.spec?.annotations?.name, aliases, addresses.length]),
    [
      ["shop", ["in-shop"], 1],
      ["stock", ["in-stock"], 1],
    ],
  );
  const refused = "PERMISSION_DENIED: network services not manually attachable";
  t.is(await outcomeOf(attachAll("shop", "services")), refused);
  t.is(await outcomeOf(attachAll()), "INVALID_ARGUMENT: invalid argument: no network specified");
});

test("an existing network becomes attachable, unless only services can be on it", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  const { id } = await cluster.createNetwork("services");
  const change = (...networkIds: string[]) => cluster.call(NetworkChangesService.makeAttachable, { networkIds });
  const networks = cluster.manager.store.view((read) => read.all("network"));
  for (const name of ["ingress", "host"]) {
    const other = networks.find(({ spec }) => spec?.annotations?.name === name)!;
    t.regex(
      await outcomeOf(change(id, other.id)),
      new RegExp(`^INVALID_ARGUMENT: network ${name} cannot be attachable`),
    );
  }
  t.is(await outcomeOf(change(id, "gone")), "NOT_FOUND: network gone not found");
  t.regex(await outcomeOf(attach(node, "services")), /not manually attachable/);
  await change(id);
  const { attachmentId } = await attach(node, "services");
  await cluster.until("it runs", () => taskOf(cluster, attachmentId)?.status?.state === TaskState.RUNNING);
});

test("containers on a node that is drained are attached, too", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  await cluster.createNetwork("shared", { attachable: true });
  await cluster.manager.store.update((tx) => {
    const found = tx.get("node", nodeId(2))!;
    tx.update("node", { ...found, spec: { ...found.spec!, availability: NodeSpec_Availability.DRAIN } });
  });
  const { attachmentId } = await attach(node, "shared");
  await cluster.until("it runs", () => taskOf(cluster, attachmentId)?.status?.state === TaskState.RUNNING);
  t.like(taskOf(cluster, attachmentId), { nodeId: nodeId(2), desiredState: TaskState.RUNNING });
});

test("invalid attachment requests are refused with a reason", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  const other = await dockerNode(t, cluster, 3);
  await cluster.createNetwork("shared", { attachable: true });
  await cluster.createNetwork("services");
  await cluster.manager.idle();
  const { attachmentId } = await attach(node, "shared");
  t.is(await outcomeOf(attach(node, "nothing")), "NOT_FOUND: network nothing not found");
  t.is(await outcomeOf(attach(node, "services")), "PERMISSION_DENIED: network services not manually attachable");
  t.is(await outcomeOf(attach(node, "")), "INVALID_ARGUMENT: invalid argument: no network specified");
  t.is(
    await outcomeOf(attach(node, "shared", "10.7.0.1")),
    "INVALID_ARGUMENT: invalid argument: 10.7.0.1 is not an address of network shared",
  );
  t.is(
    await outcomeOf(attach(node, "shared", "x")),
    'INVALID_ARGUMENT: invalid argument: "x" is not a valid IP address',
  );
  t.is(
    await outcomeOf(call(other, detachNetwork, { attachmentId })),
    `PERMISSION_DENIED: attachment ${attachmentId} doesn't belong to this node`,
  );
  t.is(
    await outcomeOf(call(node, detachNetwork, { attachmentId: "" })),
    "INVALID_ARGUMENT: invalid argument: attachment ID is missing",
  );
  t.is(await outcomeOf(call(node, detachNetwork, { attachmentId: "gone" })), "NOT_FOUND: attachment gone not found");
});

/** Moves the clock until a call has ended. */
async function afterWaiting(cluster: TestCluster, pending: Promise<unknown>): Promise<string> {
  const isExplained = () =>
    cluster.manager.store
      .view((read) => read.all("task"))
      .some(({ status }) => status?.state === TaskState.NEW && status.err);
  await cluster.until("the allocator has said why", isExplained);
  cluster.clock.advance(10_000);
  return outcomeOf(pending);
}

test("an address that is taken is refused with its holder, at once unless that may be ending", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  await cluster.createNetwork("shared", { attachable: true });
  const { id } = await cluster.createService(processService("web", 1, { task: { networks: [{ target: "shared" }] } }));
  await cluster.untilRunning(id, 1);
  await attach(node, "shared", "10.0.1.50");
  await cluster.until("the node has an address", () => node.agent.node?.attachments.length === 2);
  for (const [prefix, holder] of [
    ["10.0.1.1", "the gateway or another reserved address"],
    ["10.0.1.255", "the gateway or another reserved address"],
    [cluster.service(id)!.endpoint!.virtualIps[0]!.addr, "the virtual IP of service web"],
    [cluster.tasks(id)[0]!.networks[0]!.addresses[0]!, "in use by task web.1"],
    [node.agent.node!.attachments[1]!.addresses[0]!, "in use by node docker2"],
  ]) {
    const address = bareAddress(prefix!);
    t.is(
      await outcomeOf(attach(node, "shared", address)),
      `FAILED_PRECONDITION: the address ${address} is ${holder}; choose another address`,
    );
  }
  t.regex(await afterWaiting(cluster, attach(node, "shared", "10.0.1.50")), /in use by container c1 on node docker2/);
  t.is(cluster.manager.store.view((read) => read.find("task", "runtime", "attachment")).length, 1);
});

test("containers get the addresses that containers have released, also on a full network", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  await cluster.createNetwork("small", { attachable: true, ipam: { configs: [{ subnet: "10.9.0.0/29" }] } });
  const first = await attach(node, "small", "10.9.0.6");
  await cluster.until("the node has an address", () => node.agent.node?.attachments.length === 2);
  const others = await Promise.all([1, 2, 3].map(() => attach(node, "small")));
  const successor = attach(node, "small", "10.9.0.6");
  await call(node, detachNetwork, first);
  t.deepEqual(taskOf(cluster, (await successor).attachmentId)?.networks[0]?.addresses, ["10.9.0.6/29"]);
  for (const one of others) await call(node, detachNetwork, one);
  await Promise.all(others.map(() => attach(node, "small")));
  t.regex(await afterWaiting(cluster, attach(node, "small")), /^FAILED_PRECONDITION: .*network small.*10\.9\.0\.0\/29/);
});

test("a node that was taken over cannot fill the store with attachments", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const node = await dockerNode(t, cluster, 2);
  const { id } = await cluster.createNetwork("shared", { attachable: true });
  const { attachmentId } = await attach(node, "shared");
  const { store } = cluster.manager;
  const task = taskOf(cluster, attachmentId)!;
  const more = Array.from({ length: MAX_ATTACHMENTS_PER_NODE - 1 }, (_, i) => ({
    ...task,
    id: `more${i}`,
    networks: [],
    status: { ...task.status!, state: TaskState.RUNNING },
  }));
  await store.batch(more, (tx, one) => tx.create("task", one));
  t.is(
    await outcomeOf(attach(node, id)),
    `RESOURCE_EXHAUSTED: node ${nodeId(2)} has reached the limit of ${MAX_ATTACHMENTS_PER_NODE} attachments of standalone containers to the cluster's networks`,
  );
});
