import test, { type ExecutionContext } from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { isNetworkAllocated, VNI_OPTION } from "../../../src/manager/allocator/network-record.js";
import { AllocatorWorld, end, type NetworkFields, network, service, task } from "./world.js";

/** Removes the network "back" and its service, while the tasks "one" and "two" still run on the node h2. */
async function withRemoved(t: ExecutionContext, spec: NetworkFields): Promise<AllocatorWorld> {
  const world = AllocatorWorld.started(t);
  await world.change((tx) => {
    tx.create("node", Node.fromPartial({ id: "n2", description: { hostname: "h2" } }));
    tx.create("network", network("old", { ...spec, annotations: { name: "back" } }));
    tx.create("service", service("web", ["old"]));
    for (const id of ["one", "two"]) tx.create("task", task(id, "web", ["old"]));
  });
  await world.change((tx) => {
    for (const id of ["one", "two"]) {
      tx.update("task", { ...tx.get("task", id)!, nodeId: "n2", desiredState: TaskState.REMOVE });
      end(tx, id, TaskState.RUNNING);
    }
    tx.remove("service", "web");
    tx.remove("network", "old");
  });
  return world;
}

const CHOICES: readonly (readonly [string, string, NetworkFields])[] = [
  ["subnet", "subnet", { ipam: { configs: [{ subnet: "10.9.0.0/24" }] } }],
  ["VXLAN id", "VXLAN ID", { driverConfig: { options: { [VNI_OPTION]: "5000" } } }],
  ["LAN", "subnet", { driverConfig: { name: "macvlan", options: { parent: "eth0" } } }],
];

for (const [what, part, spec] of CHOICES) {
  for (const leader of ["the same leader", "a new leader"]) {
    test(`a network that asks for the ${what} of a removed one waits for its last task, under ${leader}`, async (t) => {
      const world = await withRemoved(t, spec);
      if (leader === "a new leader") await world.restart();
      await world.change((tx) => {
        tx.create("network", network("new", { ...spec, annotations: { name: "back" } }));
        tx.create("service", service("again", ["new"]));
        tx.create("task", task("next", "again", ["new"]));
      });
      const wait = `network back has no subnet yet; the removed network back keeps the ${part} until its tasks have stopped on node h2`;
      t.is(world.task("next").status?.err, wait);

      const { status } = Node.fromPartial({ status: { state: NodeState.DOWN } });
      await world.change((tx) => tx.update("node", { ...tx.get("node", "n2")!, status }));
      const advice = 'if that node is lost for good, run "tsctl node rm h2"';
      t.is(world.task("next").status?.err, `${wait}, which is down; ${advice}`);

      await world.change((tx) => end(tx, "one"));
      t.false(isNetworkAllocated(world.network("new")));
      await world.change((tx) => end(tx, "two", TaskState.ORPHANED));
      t.is(world.task("next").status?.state, TaskState.PENDING);
      t.deepEqual(
        world.logged.filter((line) => !line.includes("has no subnet yet")),
        [],
      );
    });
  }
}

test("a new leader gives other networks neither the subnet nor the VXLAN id of a removed one", async (t) => {
  const world = await withRemoved(t, {});
  const old = world.task("one").networks[0]!.network!;
  await world.restart();
  await world.change((tx) => tx.create("network", network("new", { annotations: { name: "back" } })));
  const successor = world.network("new");
  t.true(isNetworkAllocated(successor));
  t.not(successor.ipam?.configs[0]?.subnet, old.ipam?.configs[0]?.subnet);
  t.not(successor.driverState?.options[VNI_OPTION], old.driverState?.options[VNI_OPTION]);
});
