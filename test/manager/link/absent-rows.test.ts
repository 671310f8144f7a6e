/** Tests which rows the relay has of a node whose agent is away, with the store and the relay but without streams. */
import test from "ava";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { Network, Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Endpoint, EndpointState, RotationRole, RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { storedRows } from "../../../src/manager/link/absent-rows.js";
import { DownNodes } from "../../../src/manager/link/down-nodes.js";
import { ManagerRelayMachine } from "../../../src/manager/link/relay-machine.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { ManualClock } from "../manual-clock.js";

const { RUNNING, READY, PENDING, PREPARING, SHUTDOWN, ORPHANED } = TaskState;
const network = Network.fromPartial({ id: "net" });
const KEPT = ["away/net", "db/net"];
const GATEWAY = ["away/net"];

function task(id: string, nodeId: string, slot: number, state = RUNNING, desiredState = RUNNING): Task {
  const networks = [{ network, addresses: ["10.0.0.5/24"] }];
  return Task.fromPartial({ id, serviceId: "s", nodeId, slot, networks, desiredState, status: { state } });
}

/** The task "db" runs on the node "away", which is down. */
async function downNode(mayHaveClients = true) {
  const store = new Store(new MemoryProposer(), new ManualClock());
  await store.update((tx) => {
    const description = { engine: { labels: { "tswarm.tunnel-address": "192.0.2.7" } } };
    const attachments = [{ network, addresses: ["10.0.0.2/24"] }];
    tx.create("node", Node.fromPartial({ id: "away", description, attachments, status: { state: NodeState.DOWN } }));
    tx.create("node", Node.fromPartial({ id: "up", status: { state: NodeState.READY } }));
    tx.create("node", Node.fromPartial({ id: "down", status: { state: NodeState.DOWN } }));
    tx.create("task", task("db", "away", 1));
  });
  const relay = new ManagerRelayMachine();
  const down: DownNodes = new DownNodes(store, relay, () => down.resync());
  const rows = store.view((read) => storedRows(read, "away", "net"));
  down.keep("away", rows, mayHaveClients);
  /** @returns the ids of the node's rows in the relay */
  const after = async (change: (tx: Transaction) => void) => {
    await store.update(change);
    await new Promise(setImmediate);
    return relay.rows.endpointsOfNode("away").toSorted();
  };
  return { store, rows, after };
}

const add = (one: Task) => (tx: Transaction) => tx.create("task", one);
const replace = (one: Task) => (tx: Transaction) => tx.update("task", { ...one, meta: tx.get("task", one.id)!.meta });

const noted = (one: Task, note: string): Task => ({ ...one, status: { ...one.status!, message: `started; ${note}` } });

const CASES: readonly (readonly [string, (tx: Transaction) => void, readonly string[]])[] = [
  ["its replacement waits for it to end", add(task("next", "", 1, PENDING, READY)), KEPT],
  ["its replacement finds no node", add(task("next", "", 1, PENDING)), KEPT],
  ["another replica starts", add(task("two", "up", 2, PREPARING)), KEPT],
  ["another replica is on a node that is down too", add(task("two", "down", 2)), KEPT],
  ["another replica is a standby", add(noted(task("two", "up", 2), "standby")), KEPT],
  ["another replica is a primary", add(noted(task("two", "up", 2), "primary")), GATEWAY],
  ["another replica serves", add(task("two", "up", 2)), GATEWAY],
  ["its slot has another task", add(task("next", "up", 1, PREPARING)), GATEWAY],
  ["it is to stop", replace(task("db", "away", 1, RUNNING, SHUTDOWN)), GATEWAY],
  ["it was given up with its volume or its node", replace(task("db", "away", 1, ORPHANED)), GATEWAY],
  ["it was deleted", (tx) => tx.remove("task", "db"), GATEWAY],
];

for (const [name, change, expected] of CASES) {
  test(`a task on a node that is down ${expected === KEPT ? "stays" : "goes"} when ${name}`, async (t) => {
    const { after } = await downNode();
    t.deepEqual(await after(change), expected);
  });
}

test("a task returns when the other replica stops serving, but never once its slot had another task", async (t) => {
  const { after } = await downNode();
  t.deepEqual(await after(add(task("two", "up", 2))), GATEWAY);
  t.deepEqual(await after(replace(task("two", "up", 2, TaskState.FAILED))), KEPT);
  t.deepEqual(await after(add(task("next", "up", 1, PREPARING))), GATEWAY);
  t.deepEqual(await after(replace(task("next", "up", 1, TaskState.FAILED))), GATEWAY);
});

test("a gateway that an earlier leader has given up stays only with a task", async (t) => {
  const { after } = await downNode(false);
  t.deepEqual(await after(add(task("two", "up", 2, PREPARING))), KEPT);
  t.deepEqual(await after((tx) => tx.remove("task", "db")), []);
});

test("a node that is down loses its gateway while the tasks of another node could not refuse it", async (t) => {
  const { after } = await downNode();
  const description = { engine: { engineVersion: "28.5.2" } };
  const docker = Node.fromPartial({ id: "docker", description, status: { state: NodeState.READY } });
  t.deepEqual(await after((tx) => tx.create("node", docker)), KEPT, "its last task needs the gateway");
  t.deepEqual(await after((tx) => tx.remove("task", "db")), []);
  t.deepEqual(await after((tx) => tx.remove("node", "docker")), GATEWAY);
});

test("a row from the store serves an agent that has none, and leaves the node's own row as it is", async (t) => {
  const { rows } = await downNode();
  const update = RowUpdate.fromPartial({ complete: true, endpoints: [...rows] });
  const fresh = new RowTable();
  fresh.apply(update);
  t.like(fresh.endpoints.get("db/net"), {
    address: "10.0.0.5",
    tunnelAddress: "192.0.2.7",
    state: EndpointState.ENDPOINT_ACTIVE,
  });
  const own = Endpoint.fromPartial({ id: "db/net", revision: 1, state: EndpointState.ENDPOINT_DRAINING });
  const knowing = new RowTable();
  knowing.apply({ ...update, endpoints: [own] });
  knowing.apply(update);
  t.is(knowing.endpoints.get("db/net"), own);
});

test("a row from the store gives a standby no traffic, and lets a primary yield to any other", async (t) => {
  const { store, after } = await downNode();
  for (const [note, state, role] of [
    ["standby", EndpointState.ENDPOINT_CONNECTED, RotationRole.ROLE_STANDBY],
    ["unhealthy", EndpointState.ENDPOINT_CONNECTED, RotationRole.ROLE_UNHEALTHY],
    ["primary", EndpointState.ENDPOINT_ACTIVE, RotationRole.ROLE_PRIMARY],
  ] as const) {
    await after(replace(noted(task("db", "away", 1), note)));
    const row = store.view((read) => storedRows(read, "away", "net")).find(({ taskId }) => taskId === "db");
    t.like(row, { state, rotation: { role, term: 0 } });
  }
});
