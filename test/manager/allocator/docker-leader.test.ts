/** The allocator takes over what one of Docker's leaders has allocated. */
import test from "ava";
import { Network, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { VNI_OPTION } from "../../../src/manager/allocator/network-record.js";
import { AllocatorWorld, network, service, task } from "./world.js";

/** A network of 13 addresses, and a task for each address that is held. */
async function takeOver(
  world: AllocatorWorld,
  held: readonly number[],
  options: Record<string, string>,
): Promise<void> {
  const shop = Network.fromPartial({
    ...network("shop"),
    ipam: { driver: { name: "default", options }, configs: [{ subnet: "10.0.1.0/28", gateway: "10.0.1.1" }] },
    driverState: { name: "overlay", options: { [VNI_OPTION]: "4096,4097" } },
  });
  await world.change((tx) => {
    tx.create("network", shop);
    tx.create("service", service("web", ["shop"], { endpoint: { mode: 1 } }));
    for (const last of held) {
      const networks = [{ network: shop, addresses: [`10.0.1.${last}/28`] }];
      const status = { state: TaskState.RUNNING };
      tx.create("task", Task.fromPartial({ ...task(`old${last}`, "web", ["shop"]), networks, status }));
    }
  });
  await world.restart();
}

/** Returns the last bytes of the addresses that so many new tasks get at once. */
async function allocate(world: AllocatorWorld, prefix: string, count: number): Promise<readonly number[]> {
  const ids = Array.from({ length: count }, (_, index) => `${prefix}${index}`);
  await world.change((tx) => {
    for (const id of ids) tx.create("task", task(id, "web", ["shop"]));
  });
  const addresses = ids.flatMap((id) => world.addresses(id));
  return addresses.map((address) => Number.parseInt(address.split(".")[3]!, 10)).sort((a, b) => a - b);
}

for (const [what, held, options, expected] of [
  ["no list", [2, 3, 4], {}, [10, 11, 12, 13, 14]],
  ["a list from which Docker has allocated", [2, 11, 13], { "tswarm.spare": "10.0.1.0/28=11-13" }, [8, 9, 10, 12, 14]],
  ["a list that Docker has used up", [2, 13, 14], { "tswarm.spare": "10.0.1.0/28=13-14" }, [8, 9, 10, 11, 12]],
] as const) {
  test(`with ${what}, the upper half of the free addresses is allocated at once`, async (t) => {
    const world = new AllocatorWorld(t);
    await takeOver(world, held, options);
    t.deepEqual(await allocate(world, "new", 8), [...expected]);
    await world.restart();
    t.deepEqual(await allocate(world, "later", 1), [], "the next leader finds an empty list, and not none");
  });
}

test("every VXLAN id of a network with several stays taken", async (t) => {
  const world = new AllocatorWorld(t);
  await takeOver(world, [], {});
  await world.change((tx) => tx.create("network", network("next")));
  t.is(world.network("next").driverState?.options[VNI_OPTION], "4098");
});
