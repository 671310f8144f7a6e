/** Tests pins on Docker's nodes, which cannot be asked, and after Docker's leaders, which ignore them. */
import test, { type ExecutionContext } from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { on, specOf, VolumeWorld } from "./volume-world.js";

/** Creates the nodes "a" and "b" of tswarm, and "d" of Docker, without a leader. */
async function mixed(t: ExecutionContext): Promise<VolumeWorld> {
  const world = await VolumeWorld.of(t, ["a", "b", "d"], false);
  const engine = { engineVersion: "29.7.2", labels: {}, plugins: [] };
  await world.changeNode("d", (node) => ({ ...node, description: { ...node.description!, engine } }));
  return world;
}

/** Stores a task of "db" as Docker's leader and a node leave it. */
async function ranUnderDocker(world: VolumeWorld, nodeId: string, state: TaskState): Promise<void> {
  world.clock.advance(1000);
  await world.store.update((tx) => {
    const { id: serviceId, spec, specVersion } = tx.get("service", world.idOf("db"))!;
    const status = { state, runtimeStatus: { $case: "container", value: { containerId: "c" } } } as const;
    const made = { id: `on-${nodeId}`, annotations: {}, serviceAnnotations: spec!.annotations, spec: spec!.task };
    tx.create(
      "task",
      Task.fromPartial({ ...made, serviceId, specVersion, slot: 1, nodeId, status, desiredState: state }),
    );
  });
  world.put(nodeId);
}

test("a volume is pinned where Docker ran its last task, and the task returns there when the node has changed sides", async (t) => {
  const world = await mixed(t);
  await world.deploy("db");
  await ranUnderDocker(world, "a", TaskState.SHUTDOWN);
  await ranUnderDocker(world, "d", TaskState.SHUTDOWN);
  await world.setNode("d", "drained");
  await world.beginTerm();
  await world.pass(20_000);
  t.regex(world.reason("db")!, /^volume data is on node d, which is drained/);
  const { engine } = world.store.view((read) => read.get("node", "a"))!.description!;
  await world.changeNode("d", (node) => ({ ...node, description: { ...node.description!, engine } }));
  await world.setNode("d", "up");
  t.deepEqual(world.nodesOf("db"), ["d"]);
});

test("a pin follows a task that Docker's leader has moved, and a constraint on its node restarts nothing", async (t) => {
  const world = await mixed(t);
  await world.beginTerm();
  await world.deploy("db", { task: on("a") });
  await world.deploy("db");
  await world.endTerm();
  await world.store.update((tx) => {
    for (const { id } of tx.all("task")) tx.remove("task", id);
  });
  await ranUnderDocker(world, "d", TaskState.RUNNING);
  await world.beginTerm();
  await world.deploy("db", { task: { placement: { constraints: ["node.id==d"] } } });
  await world.deploy("db");
  t.like(world.running("db"), [{ id: "on-d" }]);
  await world.deploy("db", { image: "two" });
  t.deepEqual(world.nodesOf("db"), ["d"]);
});

test("a new volume does not wait for Docker's node, but its user is told, and can pin it there", async (t) => {
  const world = await mixed(t);
  await world.beginTerm();
  const warnings = await world.check("", specOf("db"));
  t.regex(warnings.join(), /whether volume data exists on d, where Docker runs; .*"tsctl volume pin data --node NODE"/);
  await world.deploy("cache", { volumes: ["fresh"] });
  t.is(world.running("cache").length, 1);
  world.put("d");
  await world.volumes.pins.pin("data", "d");
  await world.deploy("db");
  t.deepEqual(world.nodesOf("db"), ["d"]);
});
