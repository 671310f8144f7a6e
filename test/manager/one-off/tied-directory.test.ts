/** Tests that a one-off task finds the directory that its service stays with. */
import test from "ava";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { writeOwnLevel } from "../../../src/manager/cluster-level.js";
import { oneOffMounts, projectRunMounts } from "../../../src/manager/features/tasks/one-off/mounts.js";
import { VolumeWorld } from "../volumes/volume-world.js";

test("run goes to the node of a tied directory, and fails while that takes no tasks", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.store.update(writeOwnLevel);
  await world.write("web", { volumes: [{ type: MountType.BIND, source: "/srv/uploads", target: "/uploads" }] });
  const [nodeId] = world.nodesOf("web");
  world.put(nodeId!, "hostdir--srv--uploads", { rows: ["written"] });
  await world.pass(3000);
  const plans = [oneOffMounts, projectRunMounts].map(
    (plan) => () => world.store.view((read) => plan(read, read.get("service", world.idOf("web"))!, false)),
  );
  for (const plan of plans) t.is(plan().nodeId, nodeId!);
  await world.setNode(nodeId!, "drained");
  for (const plan of plans)
    t.throws(plan, { message: /^directory \/srv\/uploads is on node \w, which takes no tasks/ });
});
