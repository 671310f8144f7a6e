/** On a full network, an address passes within its slot, and never to another slot early. */
import test, { type ExecutionContext } from "ava";
import { Node, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec_ResolutionMode as Resolution } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { heldAddresses } from "../../../src/manager/allocator/address-use.js";
import { ADDRESS_QUARANTINE_MS } from "../../../src/manager/allocator/offset-pool.js";
import { SHARED_ADDRESSES } from "../../../src/manager/features/networks/shared-addresses/feature.js";
import { nodeScope } from "../../../src/manager/link/node-scope.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { AllocatorWorld, end, network, service, task } from "./world.js";

/** The only address that a task can have; the service has none. */
const ADDRESS = "10.9.0.2/30";
const STATUSES = {
  ready: { state: NodeState.READY },
  down: { state: NodeState.DOWN },
  silent: { state: NodeState.DOWN, report: { isSilent: true } },
} as const;

/** Starts with the task "old" of slot 1 on the node h1, and the task "other" of slot 2, which waits. */
async function fullNetwork(t: ExecutionContext, networks: readonly string[] = ["full"]): Promise<AllocatorWorld> {
  const world = AllocatorWorld.started(t);
  await world.change((tx) => {
    tx.create("network", network("full", { ipam: { configs: [{ subnet: "10.9.0.0/30" }] } }));
    tx.create("network", network("second", { ipam: { configs: [{ subnet: "10.8.0.0/30" }] } }));
    tx.create("service", service("web", networks, { endpoint: { mode: Resolution.DNSRR } }));
    for (const id of ["h1", "h2"]) tx.create("node", Node.fromPartial({ id, status: STATUSES.ready }));
  });
  await create(world, "old", 1, networks);
  await world.change((tx) => place(tx, "old", "h1", TaskState.RUNNING));
  await create(world, "other", 2);
  return world;
}

function create(
  world: AllocatorWorld,
  id: string,
  slot: number,
  networks: readonly string[] = ["full"],
): Promise<void> {
  world.clock.advance(1);
  return world.change((tx) => tx.create("task", { ...task(id, "web", networks), slot }));
}

function place(tx: Transaction, id: string, nodeId: string, state: TaskState): void {
  tx.update("task", { ...tx.get("task", id)!, nodeId });
  end(tx, id, state);
}

function setHost(world: AllocatorWorld, status: keyof typeof STATUSES): Promise<void> {
  const changed = Node.fromPartial({ status: STATUSES[status] }).status;
  return world.change((tx) => tx.update("node", { ...tx.get("node", "h1")!, status: changed }));
}

async function outwaitQuarantine(world: AllocatorWorld): Promise<void> {
  world.clock.advance(ADDRESS_QUARANTINE_MS);
  await world.idle();
}

const isStopped = ({ desiredState }: Task): boolean => desiredState === TaskState.SHUTDOWN;
const usedAddresses = (world: AllocatorWorld): number => world.store.view(heldAddresses).get("full")![4];
const uses = (world: AllocatorWorld): number =>
  world.store.view((read) => [...SHARED_ADDRESSES.use!.byCluster!(read)]).length;

for (const order of ["before", "after"] as const) {
  test(`a replacement that is created ${order} its predecessor ends gets that address without a quarantine`, async (t) => {
    const world = await fullNetwork(t);
    if (order === "before") await create(world, "next", 1);
    await world.change((tx) => end(tx, "old", TaskState.FAILED));
    if (order === "after") await create(world, "next", 1);
    t.deepEqual([world.addresses("next"), world.addresses("other")], [[ADDRESS], []]);
  });
}

test("a slot has no claim to an address that another slot has had since", async (t) => {
  const world = await fullNetwork(t);
  await world.change((tx) => end(tx, "old"));
  await outwaitQuarantine(world);
  t.deepEqual(world.addresses("other"), [ADDRESS]);
  await world.change((tx) => end(tx, "other"));
  await create(world, "next", 1);
  t.deepEqual(world.addresses("next"), []);
});

test("an address returns to its quarantine when the replacement lacks one on another network", async (t) => {
  const world = await fullNetwork(t);
  await world.change((tx) => {
    tx.create("task", task("container", "", ["second"]));
    tx.update("service", {
      ...tx.get("service", "web")!,
      spec: service("web", ["full", "second"], { endpoint: { mode: Resolution.DNSRR } }).spec,
    });
    tx.remove("task", "other");
    end(tx, "old");
  });
  await create(world, "next", 1, ["full", "second"]);
  await world.change((tx) => tx.create("task", task("stranger", "", ["full"])));
  t.deepEqual([world.addresses("next"), world.addresses("stranger")], [[], []]);
});

for (const [status, mayShare, expected] of [
  ["ready", true, []],
  ["down", true, []],
  ["silent", false, []],
  ["silent", true, [ADDRESS]],
] as const) {
  test(`the old task's host is ${status}, ${mayShare ? "all" : "not all"} managers are new: the replacement has [${expected}]`, async (t) => {
    const world = await fullNetwork(t);
    world.mayShare = mayShare;
    await create(world, "next", 1);
    await setHost(world, status);
    t.deepEqual([world.addresses("next"), world.addresses("old"), world.addresses("other")], [expected, [ADDRESS], []]);
    t.is(usedAddresses(world), 1);
    t.is(uses(world), expected.length);
  });
}

for (const changesLeader of [false, true]) {
  const when = changesLeader ? ", also under new leaders" : "";
  const shared = async (t: ExecutionContext): Promise<AllocatorWorld> => {
    const world = await fullNetwork(t);
    await setHost(world, "silent");
    await create(world, "next", 1);
    if (changesLeader) await world.restart();
    return world;
  };

  test(`a replacement that starts takes the address, which stays with the slot until the old task has ended${when}`, async (t) => {
    const world = await shared(t);
    const rowsOfHost = (): number => world.store.view((read) => nodeScope(read, "h1", undefined)).rows.size;
    await world.change((tx) => place(tx, "next", "h2", TaskState.READY));
    t.deepEqual([isStopped(world.task("old")), rowsOfHost()], [false, 1]);
    await world.change((tx) => end(tx, "next", TaskState.STARTING));
    t.deepEqual([isStopped(world.task("old")), rowsOfHost(), uses(world)], [true, 0, 0]);
    if (changesLeader) await world.restart();

    await create(world, "update", 1);
    t.deepEqual(world.addresses("update"), [], "its predecessor is reachable");
    await world.change((tx) => {
      tx.remove("task", "update");
      tx.remove("task", "next");
    });
    await outwaitQuarantine(world);
    t.deepEqual([world.addresses("other"), usedAddresses(world)], [[], 1]);
    await world.change((tx) => end(tx, "old"));
    t.deepEqual(world.addresses("other"), []);
    await outwaitQuarantine(world);
    t.deepEqual(world.addresses("other"), [ADDRESS]);
    t.deepEqual(world.logged, []);
  });

  test(`a task whose host returns before its replacement starts keeps its address${when}`, async (t) => {
    const world = await shared(t);
    await world.change((tx) => place(tx, "next", "h2", TaskState.PREPARING));
    await setHost(world, "ready");
    t.deepEqual([isStopped(world.task("old")), world.addresses("old")], [false, [ADDRESS]]);
    t.deepEqual([isStopped(world.task("next")), world.addresses("next")], [true, []]);
    await world.change((tx) => end(tx, "next"));
    await outwaitQuarantine(world);
    t.deepEqual(world.addresses("other"), []);
  });

  test(`the end of the old task does not free the address of its replacement${when}`, async (t) => {
    const world = await shared(t);
    await world.change((tx) => end(tx, "old", TaskState.ORPHANED));
    await outwaitQuarantine(world);
    t.deepEqual([world.addresses("next"), world.addresses("other")], [[ADDRESS], []]);
  });
}
