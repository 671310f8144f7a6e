/** Runs a manager and a client whose sentences are nonsense: they must tell refusals apart all the same. */
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import type { Batches } from "../../src/client/open-connection.js";
import { garbled } from "./garbled.js";

type Code = typeof import("../../src/client/open-connection.js") &
  typeof import("../../src/client/rpc/call-batches.js") &
  typeof import("../../src/manager/features/storage/volumes/service-checks.js") &
  typeof import("../../src/model/status/sentence-facts.js") &
  typeof import("../manager/service-write.js") &
  typeof import("../manager/test-cluster.js") &
  typeof import("../manager/volumes/volume-world.js");
const code = await garbled<Code>(
  [
    "src/client/open-connection.ts",
    "src/client/rpc/call-batches.ts",
    "src/manager/features/storage/volumes/service-checks.ts",
    "src/model/status/sentence-facts.ts",
    "test/manager/service-write.ts",
    "test/manager/test-cluster.ts",
    "test/manager/volumes/volume-world.ts",
  ],
  /^src\/security\//,
);

test("a client learns from the trailers that a network is in use, also in a batch", async (t) => {
  const cluster = await code.TestCluster.start(t, 1);
  const { id } = await cluster.createNetwork("shop");
  const inUse = await cluster.createNetwork("used");
  await cluster.createService(code.processService("web", 0, { task: { networks: [{ target: inUse.id }] } }));
  const task = Task.fromPartial({ id: "last", desiredState: TaskState.RUNNING, spec: { networks: [{ target: id }] } });
  await cluster.manager.store.update((tx) => tx.create("task", task));
  const batching: Batches = { includes: () => true, over: (channel) => new code.CallBatcher(channel) };
  for (const batches of [undefined, batching]) {
    const connection = code.openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 60_000, batches });
    t.teardown(() => connection.close());
    const remove = (name: string) =>
      t.throwsAsync(connection.call(ControlService.removeNetwork, { networkId: "", name }));
    t.notRegex((await remove("used")).message, /in use/);
    t.truthy(code.refusalOf(await remove("used"), "in-use"));
    t.truthy(code.refusalOf(await remove("shop"), "in-use"));
  }
});

test("the leader's refusal of a move, and the waits that it foresees, keep their kinds", async (t) => {
  const world = await code.VolumeWorld.of(t);
  const shape = { replicas: 3, volumes: ["data{{.Task.Slot}}"] };
  await world.deploy("db", shape);
  const error = await t.throwsAsync(world.volumes.pins.startMove({ name: "data1", toNodeId: "" }));
  t.truthy(code.refusalOf(error, "sibling-node"));
  world.disks.get(world.nodesOf("db")[0]!)!.clear();
  const request = { serviceId: "", spec: code.specOf("both", { volumes: ["data1", "data2"] }) };
  const answer = await code.checkService(code.writeContext(world.store, "a"), request, world.volumes.surveyor);
  t.deepEqual(
    answer.waits?.all.map(({ kind }) => kind),
    ["missing", "split"],
  );
});
