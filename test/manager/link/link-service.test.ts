import type { ClientDuplexStream } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  AgentLinkService,
  type AgentMessage,
  Endpoint,
  InspectorService,
  type ManagerMessage,
  type ObserveRequest,
  ObserveResult,
  ServiceResolution,
  TrafficReport,
} from "../../../src/api/generated/tswarm/v1/link.js";
import { observeNodes } from "../../../src/cli/net/observe-nodes.js";
import type { Connection } from "../../../src/operations/connection.js";
import { openChannel } from "../../../src/rpc/client-call.js";
import { grpcTarget } from "../../../src/security/transport.js";
import { agentIdentity } from "../admitted-nodes.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

/** The link of one node, over real gRPC. */
class TestLink {
  readonly #stream: ClientDuplexStream<AgentMessage, ManagerMessage>;
  readonly #client;
  readonly nodeId: string;
  readonly endpoints = new Map<string, Endpoint>();
  readonly services = new Map<string, { ports: number; address: string }>();
  readonly applied = new Set<string>();
  ended: Error | undefined;
  /** Answers requests to observe the kernel's state. If undefined, they go unanswered. */
  answer: ((request: ObserveRequest) => Partial<ObserveResult>) | undefined;
  /** The number of questions about traffic that it has got. */
  trafficQueries = 0;
  observeQueries = 0;
  readonly #traffic: Partial<TrafficReport> | undefined;

  /** @param traffic its answer about traffic; without one it has counted nothing */
  constructor(t: ExecutionContext, cluster: TestCluster, number: number, traffic?: Partial<TrafficReport>) {
    this.#traffic = traffic;
    this.nodeId = nodeId(number);
    const { store, remotePort } = cluster.manager;
    const credentials = agentIdentity(store, this.nodeId).channelCredentials();
    this.#client = openChannel(grpcTarget(`127.0.0.1:${remotePort}`), credentials, true);
    t.teardown(() => this.stop());
    const { path, requestSerialize, responseDeserialize } = AgentLinkService.link;
    this.#stream = this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    this.#stream.on("data", (message: ManagerMessage) => this.#receive(message));
    this.#stream.on("error", (error: Error) => (this.ended = error));
    this.send({
      $case: "hello",
      value: {
        nodeId: this.nodeId,
        hostname: `host${number}`,
        tunnelAddress: "192.0.2.1",
        takesCalls: true,
      },
    });
  }

  send(message: AgentMessage["message"]): void {
    this.#stream.write({ message });
  }

  subscribe(...networkIds: readonly string[]): void {
    this.send({ $case: "subscription", value: { networkIds } });
  }

  publish(...endpoints: readonly Endpoint[]): void {
    this.send({ $case: "update", value: { complete: false, endpoints, removedIds: [] } });
  }

  stop(): void {
    this.#stream.cancel();
    this.#client.close();
  }

  #receive({ message }: ManagerMessage): void {
    if (message?.$case === "rows") {
      const { complete, endpoints, removedEndpointIds, services, removedServices, revision } = message.value;
      if (complete) {
        this.endpoints.clear();
        this.services.clear();
      }
      for (const id of removedEndpointIds) this.endpoints.delete(id);
      for (const row of endpoints) this.endpoints.set(row.id, row);
      for (const { serviceId, networkId } of removedServices) this.services.delete(`${serviceId}/${networkId}`);
      for (const row of services) {
        const address = row.resolution === ServiceResolution.SERVICE_VIP ? row.virtualAddress : "dnsrr";
        this.services.set(`${row.serviceId}/${row.networkId}`, { ports: row.ports.length, address });
      }
      this.send({ $case: "applied", value: { revision } });
    } else if (message?.$case === "applied") {
      for (const { endpointId, revision } of message.value.rows) this.applied.add(`${endpointId}@${revision}`);
    } else if (message?.$case === "traffic") {
      this.trafficQueries++;
      this.send({
        $case: "traffic",
        value: TrafficReport.fromPartial({ requestId: message.value.requestId, ...this.#traffic }),
      });
    } else if (message?.$case === "observe") {
      this.observeQueries++;
      if (!this.answer) return;
      const { requestId } = message.value;
      this.send({ $case: "observed", value: ObserveResult.fromPartial({ requestId, ...this.answer(message.value) }) });
    }
  }
}

/** Builds the endpoint row of a task on one of its networks. */
function rowOf(task: Task, networkId: string, more: Partial<Endpoint> = {}): Endpoint {
  const attachment = task.networks.find(({ network }) => network?.id === networkId);
  const address = attachment!.addresses[0]!.split("/")[0]!;
  return Endpoint.fromPartial({
    id: `${task.id}/${networkId}`,
    nodeId: task.nodeId,
    networkId,
    taskId: task.id,
    serviceId: task.serviceId,
    address,
    mac: macFromAddress(address),
    revision: 1,
    ...more,
  });
}

/** Creates a global service. @returns its tasks by node */
async function everywhere(cluster: TestCluster, name: string, networkId: string): Promise<ReadonlyMap<string, Task>> {
  const spec = processService(name, 0, {
    mode: { $case: "global", value: {} },
    task: { networks: [{ target: networkId }] },
  });
  const { id } = await cluster.createService(spec);
  const tasks = await cluster.untilRunning(id, cluster.agents.length);
  return new Map(tasks.map((task) => [task.nodeId, task]));
}

test("rows and services over the wire, acknowledgements, and a node that goes away", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const shop = await cluster.createNetwork("shop");
  const tasks = await everywhere(cluster, "all", shop.id);
  const web = await cluster.createService(
    processService("web", 0, {
      task: { networks: [{ target: shop.id }] },
      endpoint: { ports: [{ targetPort: 80, publishedPort: 8080 }] },
    }),
  );
  const ingressId = cluster.agents[0]!.node!.attachments[0]!.network!.id;
  const one = new TestLink(t, cluster, 1);
  const two = new TestLink(t, cluster, 2);
  one.subscribe(shop.id, ingressId);
  two.subscribe(shop.id, ingressId);
  await cluster.until("both know the service, though it has no task", () =>
    [one, two].every((link) => link.services.size === 3),
  );
  t.deepEqual(two.services.get(`${web.id}/${ingressId}`), { ports: 1, address: "10.0.0.4" });
  t.deepEqual(two.services.get(`${web.id}/${shop.id}`), { ports: 0, address: "10.0.1.5" });
  const row = rowOf(tasks.get(nodeId(1))!, shop.id);
  one.publish(row);
  await cluster.until("the owner knows that all have its row", () => one.applied.has(`${row.id}@1`));
  t.true(two.endpoints.has(row.id));
  await cluster.updateService(web.id, (spec) => ({ ...spec, endpoint: { mode: 0, ports: [] } }));
  await cluster.until("the published port is gone everywhere", () =>
    [one, two].every(({ services }) => !services.has(`${web.id}/${ingressId}`)),
  );
  one.stop();
  await cluster.pass(10_000, cluster.agents.slice(1));
  t.true(two.endpoints.has(row.id), "a broken link takes nothing away");
  await cluster.pass(5000, cluster.agents.slice(1));
  await cluster.until("the rows of the silent node are gone", () => !two.endpoints.has(row.id));
  t.is(two.ended, undefined);
});

test("a link that says that it is another node's is refused, a second link of a node ends the first", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const first = new TestLink(t, cluster, 2);
  const second = new TestLink(t, cluster, 2);
  await cluster.until("one link is left", () => (first.ended === undefined) !== (second.ended === undefined));
  const left = first.ended ? second : first;
  t.regex((first.ended ?? second.ended)!.message, /a new link/);
  left.send({ $case: "hello", value: { nodeId: nodeId(1), hostname: "", tunnelAddress: "", takesCalls: true } });
  await cluster.until("the link is refused", () => left.ended !== undefined);
  t.regex(left.ended!.message, /INVALID_ARGUMENT/);
});

test("the inspector returns each node's kernel state, or the reason why it is missing", async (t) => {
  const cluster = await TestCluster.start(t, 4);
  const net = await cluster.createNetwork("net");
  const tasks = await everywhere(cluster, "all", net.id);
  const links = [1, 2, 3].map((number) => new TestLink(t, cluster, number));
  links[0]!.answer = () => ({ loadBalancer: "ipvs", items: [{ kind: "link", key: "vxlan0" } as never] });
  links[1]!.answer = () => ({ error: "no permission" });
  let revision = 0;
  /** The acknowledgement of a row shows that the manager has read what the link sent before it. */
  const allAreRead = async () => {
    revision++;
    for (const link of links) {
      const row = rowOf(tasks.get(link.nodeId)!, net.id, { revision });
      link.publish(row);
      await cluster.until("its row is acknowledged", () => link.applied.has(`${row.id}@${revision}`));
    }
  };
  /** The third node never answers, so the clock advances once the others have. */
  const observe = async (passingMs: number, more: object = {}) => {
    const before = links[0]!.observeQueries;
    const asked = cluster.call(InspectorService.observe, { requestId: 0, networkId: "", serviceId: "", ...more });
    await cluster.until("all are asked", () => links.every(({ observeQueries }) => observeQueries > before));
    await allAreRead();
    cluster.clock.advance(passingMs);
    return (await asked).nodes;
  };
  for (const link of links) link.subscribe(net.id);
  await allAreRead();
  const nodes = await observe(5000);
  t.deepEqual(
    nodes.map(({ hostname, error, result }) => [hostname, error, result?.loadBalancer]),
    [
      ["host1", "", "ipvs"],
      ["host2", "no permission", ""],
      ["host3", "no response within 5000 ms", undefined],
      ["host4", "the node's tswarmd is not connected to the leading manager", undefined],
    ],
  );
  t.is(nodes[0]?.result?.items[0]?.key, "vxlan0");
  t.is((await observe(700, { timeoutMs: 700 }))[2]?.error, "no response within 700 ms");
});

test("the pages of a node are joined by tsctl, or by the inspector for a client that asks for no page", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const net = await cluster.createNetwork("net");
  const tasks = await everywhere(cluster, "all", net.id);
  const link = new TestLink(t, cluster, 1);
  link.answer = ({ fromSandboxId }) => ({
    items: [{ key: `from ${fromSandboxId}` } as never],
    ...(fromSandboxId === "xx" ? { paths: ["last"] } : { nextSandboxId: `${fromSandboxId}x` }),
  });
  const row = rowOf(tasks.get(link.nodeId)!, net.id, { revision: 1 });
  link.subscribe(net.id);
  link.publish(row);
  await cluster.until("its row is acknowledged", () => link.applied.has(`${row.id}@1`));
  const request = { requestId: 0, networkId: "", serviceId: "" };
  const whole = { items: [{ key: "from " }, { key: "from x" }, { key: "from xx" }], paths: ["last"] };
  const { nodes } = await cluster.call(InspectorService.observe, request);
  t.like(nodes[0]?.result, { ...whole, nextSandboxId: undefined });
  const page = await cluster.call(InspectorService.observe, { ...request, fromSandboxId: "" });
  t.is(page.nodes[0]?.result?.nextSandboxId, "x");
  t.like((await observeNodes(cluster as Pick<Connection, "call">, request))[0]?.result, whole);
});

test("the inspector sums the traffic of nodes, names those that report none, and reuses its answer", async (t) => {
  const cluster = await TestCluster.start(t, 5);
  const web = (connections: readonly number[]) => {
    const rate = { connections: connections.at(-1)!, requestBytes: 0, responseBytes: 0 };
    const history = { connections, requestBytes: [], responseBytes: [] };
    return { services: [{ serviceId: "web", networkId: "shop", total: rate, rate, history }] };
  };
  const links = [web([1, 2, 3]), web([10]), undefined].map(
    (report, index) => new TestLink(t, cluster, index + 1, report),
  );
  const net = await cluster.createNetwork("net");
  await everywhere(cluster, "all", net.id);
  cluster.agents[4]!.more = { engine: { engineVersion: "28.5.2" } };
  await cluster.agents[4]!.start();
  await cluster.pass(1000);
  for (const link of links) link.subscribe(net.id);
  await cluster.until("the links stand", () => links.every(({ services }) => services.size > 0));
  const request = { serviceIds: [], history: true, flows: false };
  const { services, nodes } = await cluster.call(InspectorService.traffic, request);
  t.like(services, [{ serviceId: "web", rate: { connections: 13 }, history: { connections: [1, 2, 13] } }]);
  t.deepEqual(Object.fromEntries(nodes.map(({ hostname, missing }) => [hostname, missing])), {
    host1: "",
    host2: "",
    host3: "",
    host4: "is not connected",
    host5: "runs Docker's Swarm mode",
  });
  await cluster.call(InspectorService.traffic, request);
  t.is(links[0]!.trafficQueries, 1);
  await cluster.pass(1000);
  await cluster.call(InspectorService.traffic, request);
  t.deepEqual(
    links.map(({ trafficQueries }) => trafficQueries),
    [2, 2, 2],
  );
  const serviceIds = Array.from({ length: 1001 }, () => "web");
  await t.throwsAsync(cluster.call(InspectorService.traffic, { ...request, serviceIds }), {
    message: /at most 1000 services/,
  });
});

test("the rows of a node that returns to Docker are removed, and no row waits for that node", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const net = await cluster.createNetwork("net");
  const tasks = await everywhere(cluster, "all", net.id);
  const staying = new TestLink(t, cluster, 1);
  const returning = new TestLink(t, cluster, 2);
  const [kept, dropped] = [1, 2].map((number) => rowOf(tasks.get(nodeId(number))!, net.id));
  for (const link of [staying, returning]) link.subscribe(net.id);
  returning.publish(dropped!);
  await cluster.until("the other node has the row", () => staying.endpoints.has(dropped!.id));
  returning.stop();
  const agent = cluster.agents[1]!;
  agent.more = { engine: { engineVersion: "28.5.2" } };
  await agent.start();
  await cluster.pass(1000);
  await cluster.until("the row is gone", () => !staying.endpoints.has(dropped!.id));
  staying.publish(kept!);
  await cluster.until("a row is acknowledged", () => staying.applied.has(`${kept!.id}@1`));
  t.deepEqual([...staying.endpoints.keys()], []);
  staying.answer = () => ({});
  const { nodes } = await cluster.call(InspectorService.observe, { requestId: 0, networkId: "", serviceId: "" });
  t.like(nodes[1], { hostname: "host2", error: "", isDocker: true });
});
