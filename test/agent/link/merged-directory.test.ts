/** Which rows a node uses as Docker's nodes come and go, and as leaders of both kinds take turns. */
import test from "ava";
import type { TaskRow } from "../../../src/agent/cluster-view.js";
import { MergedDirectory, type RowGossip } from "../../../src/agent/link/merged-directory.js";
import { RelayDirectory } from "../../../src/agent/link/relay-directory.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EndpointState, ObserveResult, RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { DockerNodeList } from "../../../src/manager/link/docker-nodes.js";
import { taskRow, WEB } from "../gossip/networkdb/rows.js";

const A = taskRow("a", 11);
const B = taskRow("b", 12);
const DOCKER = taskRow("d", 13, { isDocker: true });
const IDLE = { ...WEB, serviceId: "idle-id", name: "idle" };
const DOCKER_NODE = Node.create({
  description: { engine: { engineVersion: "28.5.2" } },
  status: { state: NodeState.READY, addr: "192.168.0.2" },
  attachments: [{ network: { spec: { ingress: true } }, addresses: ["10.0.0.3/24"] }],
});

class Host {
  readonly relay = new RelayDirectory({ nodeId: "me", hostname: "", tunnelAddress: "" }, async () =>
    ObserveResult.create(),
  );
  readonly directory: MergedDirectory;
  /** What a listener has, such as the data plane. */
  readonly table = new RowTable();
  /** The address of each row that a listener had and lost. */
  readonly lost: string[] = [];
  readonly revisions: number[] = [];
  readonly dockerNodes = new DockerNodeList();
  isGossiping = false;
  nowMs = 0;
  #gossiped = { rows: [] as readonly TaskRow[], knownNodeIds: new Set<string>() };
  #changed = () => {};

  constructor() {
    const gossip: RowGossip = {
      isInSync: false,
      setWanted: (isWanted) => (this.isGossiping = isWanted),
      setOwn: () => {},
      rows: () => this.#gossiped,
      spread: async () => "applied",
      onChange: (listener) => (this.#changed = listener),
    };
    const { relay } = this;
    this.directory = new MergedDirectory({ nodeId: "me", relay, gossip, serviceOf: () => WEB, now: () => this.nowMs });
    this.directory.onChange((update) => {
      const before = [...this.table.endpoints.values()];
      this.table.apply(update);
      this.revisions.push(update.revision);
      for (const { id, address } of before) if (!this.table.endpoints.has(id)) this.lost.push(address);
    });
  }

  get rows(): string {
    const names = [...this.table.services.values()].map(({ name }) => name);
    return [...[...this.table.endpoints.values()].map(({ nodeId }) => nodeId).sort(), ...names.sort()].join(" ");
  }

  linksWith(...rows: readonly TaskRow[]): this {
    this.relay.linkUp({ send: () => {} });
    if (this.dockerNodes.message) this.relay.received(this.dockerNodes.message);
    const endpoints = rows.map(({ endpoint }) => endpoint);
    const value = RowUpdate.create({ revision: 7, complete: true, endpoints, services: [WEB, IDLE] });
    this.relay.received({ message: { $case: "rows", value } });
    return this;
  }

  hasDocker(node: Node | undefined): this {
    this.dockerNodes.put("d", node);
    if (this.relay.linked) this.relay.received(this.dockerNodes.message!);
    return this;
  }

  dockerLeads(): this {
    this.relay.linkDown();
    this.relay.metDocker();
    return this;
  }

  hears(nodeIds: readonly string[], ...rows: readonly TaskRow[]): this {
    this.#gossiped = { rows, knownNodeIds: new Set(nodeIds) };
    this.#changed();
    return this;
  }
}

test("the leader lists Docker's nodes that are not down, and sends nothing in a cluster without any", (t) => {
  const list = new DockerNodeList();
  list.put("ours", Node.create({ status: { state: NodeState.READY } }));
  t.falsy(list.message);
  list.put("d", DOCKER_NODE);
  const first = list.message;
  t.deepEqual(first?.message?.value, { nodes: [{ address: "192.168.0.2", ingressAddress: "10.0.0.3" }] });
  list.put("d", { ...DOCKER_NODE, role: 1 });
  t.is(list.message, first);
  list.put("d", Node.create({ ...DOCKER_NODE, status: { state: NodeState.DOWN } }));
  t.deepEqual(list.message?.message?.value, { nodes: [] });
});

test("without Docker's nodes gossip is neither started nor believed, also while the relay is away", (t) => {
  const host = new Host().linksWith(A).hears(["a", "d"], B, DOCKER);
  t.true(host.directory.isComplete);
  host.relay.linkDown();
  t.deepEqual([host.rows, host.isGossiping, host.directory.isComplete], ["a idle web", false, false]);
});

test("beside a relay only Docker's rows come from gossip, until its last node is gone", (t) => {
  const host = new Host().hasDocker(DOCKER_NODE).linksWith(A).hears(["a", "d"], B, DOCKER);
  t.deepEqual([host.rows, host.isGossiping], ["a d idle web", true]);
  host.linksWith(A);
  t.is(host.revisions.at(-1), 7, "an update that changes nothing is still acknowledged");
  host.hasDocker(undefined);
  t.deepEqual([host.rows, host.isGossiping], ["a idle web", false]);
});

test("no row is lost when leaders of both kinds take turns", (t) => {
  const host = new Host().hasDocker(DOCKER_NODE).linksWith(A, B).hears(["a", "d"], A, DOCKER);
  void host.directory.publish(taskRow("me", 5).endpoint, 0);
  for (const _ of [1, 2]) {
    t.is(host.dockerLeads().rows, "a b d me idle web");
    t.is(host.linksWith(A, B).rows, "a b d me idle web");
  }
  t.deepEqual(host.lost, []);
});

test("under Docker's lead the relay's last rows yield to gossip for good, and the others expire", (t) => {
  const host = new Host().linksWith(A, B).dockerLeads();
  const draining = { ...A, endpoint: { ...A.endpoint, state: EndpointState.ENDPOINT_DRAINING } };
  host.hears([], draining);
  t.is(host.table.endpoints.get(A.endpoint.id)?.state, EndpointState.ENDPOINT_DRAINING);
  t.is(host.hears([]).rows, "b idle");
  host.nowMs += 31_000;
  t.is(host.hears([]).rows, "b idle", "a node that hears nobody keeps them");
  t.is(host.hears(["d"], DOCKER).rows, "d web");
});

test("a service that is created anew takes its name from the one that drains", (t) => {
  const removed = taskRow("a", 11, { state: EndpointState.ENDPOINT_DRAINING, revision: 9 });
  const host = new Host().dockerLeads().hears([], removed, { ...DOCKER, service: { ...WEB, serviceId: "new-id" } });
  t.deepEqual([...host.table.services.keys()], ["new-id/net"]);
});

test("Docker's rows outlast a restart although the relay answers before gossip does, but not for ever", (t) => {
  const saved = new Host().dockerLeads().hears([], A, DOCKER).directory.snapshot();
  const host = new Host();
  host.directory.restore(RowUpdate.decode(RowUpdate.encode(saved).finish()));
  t.deepEqual([host.rows, host.isGossiping], ["a d web", true]);
  t.is(host.hasDocker(DOCKER_NODE).linksWith(A).rows, "a d idle web");
  host.nowMs += 31_000;
  t.is(host.hears([]).rows, "a idle web");
});

test("without a relay, a publication waits for gossip alone", async (t) => {
  const host = new Host().dockerLeads();
  t.teardown(() => host.relay.close());
  t.is(await host.directory.publish(taskRow("me", 5).endpoint, 60_000), "applied");
  t.is(host.rows, "me web");
});
