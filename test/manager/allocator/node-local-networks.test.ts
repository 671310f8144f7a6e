import test from "ava";
import { Network, Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { addNodeLocalNetworks } from "../../../src/manager/bootstrap.js";
import { networkOfNode } from "../../../src/model/network/node-local-networks.js";
import { seededBytes } from "../manual-clock.js";
import { AllocatorWorld, DOCKER, network, ports, service, task } from "./world.js";

const named = (world: AllocatorWorld, name: string): Network =>
  world.store.view((read) => read.find("network", "name", name))[0]!;

test("a task on the node's own network gets no address there, and its service no virtual one", async (t) => {
  const world = AllocatorWorld.started(t);
  await addNodeLocalNetworks(world.store, seededBytes(1), () => t.fail());
  await world.change((tx) => {
    tx.create("network", network("ingress", { ingress: true }));
    tx.create("node", Node.fromPartial({ id: "docker", description: DOCKER }));
    const { id } = named(world, "host");
    tx.create("service", service("web", [id]));
    tx.create("task", { ...task("t1", "web", [id]), nodeId: "docker" });
  });
  t.deepEqual(world.service("web").endpoint, { spec: undefined, ports: [], virtualIps: [] });
  const given = world.task("t1");
  t.is(given.status?.state, TaskState.PENDING);
  t.is(networkOfNode(given), "host");
  t.like(given.networks, {
    length: 1,
    0: {
      addresses: { length: 0 },
      network: {
        spec: { annotations: { name: "host", labels: { "com.docker.swarm.predefined": "true" } } },
        driverState: { name: "host" },
        ipam: { configs: { length: 0 } },
      },
    },
  });
  t.deepEqual(world.attachments("docker"), ["ingress 10.0.0.2/24"], "an engine balances no load there");
});

test("a new leader undoes the overlay allocation that an older version made for node-local networks", async (t) => {
  const world = new AllocatorWorld(t);
  await addNodeLocalNetworks(world.store, seededBytes(1), () => t.fail());
  await world.store.update((tx) => {
    const options = { "com.docker.network.driver.overlay.vxlanid_list": "4096" };
    const configs = [{ subnet: "10.0.0.0/24", gateway: "10.0.0.1" }];
    const { ipam, driverState } = Network.fromPartial({ ipam: { configs }, driverState: { name: "overlay", options } });
    tx.update("network", { ...named(world, "host"), ipam, driverState });
  });
  world.start();
  await world.change((tx) => tx.create("network", network("shop")));
  t.is(named(world, "host").driverState?.name, "host");
  t.deepEqual(named(world, "host").ipam?.configs, []);
  t.is(world.network("shop").ipam?.configs[0]?.subnet, "10.0.0.0/24", "nobody holds the subnet any more");
});

test("a user's network with a predefined name is kept, with a warning", async (t) => {
  const world = AllocatorWorld.started(t);
  const told: string[] = [];
  await world.change((tx) => {
    tx.create("network", network("Host"));
    tx.create("service", service("web", ["Host"], { endpoint: ports() }));
  });
  const add = () => addNodeLocalNetworks(world.store, seededBytes(1), (line) => told.push(line));
  await add();
  await world.idle();
  t.is(world.network("Host").driverState?.name, "overlay");
  t.deepEqual(world.virtualIps("web"), ["10.0.0.2/24"]);
  t.is(named(world, "bridge").driverState?.name, "bridge");
  t.regex(told.join("\n"), /^network host is user-defined/);
  const before = world.store.view((read) => read.all("network"));
  await add();
  t.deepEqual(
    world.store.view((read) => read.all("network")),
    before,
    "once is enough",
  );
});
