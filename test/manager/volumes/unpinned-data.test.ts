/** Tests what the leader does for data that does not follow its task: anonymous volumes, and bind mounts without a pin. */
import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { reapableTasks } from "../../../src/manager/orchestrator/reaper.js";
import { PASSES_VOLUMES, volumeDonor } from "../../../src/manager/task-rules/task-succession.js";
import { on, VolumeWorld } from "./volume-world.js";

for (const [history, donor, reaped] of [
  ["ran passes waits", "1", ["0"]],
  ["passes rejected waits", "0", ["1"]],
  ["passes ran waits", undefined, ["0", "1"]],
  ["passes passes waits", "1", ["0"]],
] as const) {
  test(`the anonymous volumes of a slot with the tasks "${history}" come from task ${donor}, which is kept`, (t) => {
    const tasks = history.split(" ").map((word, at) =>
      Task.fromPartial({
        id: String(at),
        meta: { createdAt: { seconds: at } },
        annotations: { labels: word === "passes" ? { [PASSES_VOLUMES]: "true" } : {} },
        desiredState: word === "waits" ? TaskState.RUNNING : TaskState.SHUTDOWN,
        status: {
          state: word === "waits" ? TaskState.PENDING : TaskState.SHUTDOWN,
          runtimeStatus: word === "ran" || word === "passes" ? { $case: "container", value: {} } : undefined,
        },
      }),
    );
    t.is(volumeDonor(tasks)?.id, donor);
    t.deepEqual(reapableTasks({ number: 1, nodeId: "", tasks }, 1, undefined), [...reaped]);
  });
}

for (const [what, mount, stays] of [
  ["a directory", { source: "/srv/db" }, true],
  ["a read-only directory", { source: "/srv/db", readonly: true }, false],
  ["a device", { source: "/dev/fuse" }, false],
] as const) {
  test(`the replacement of a task that binds ${what} ${stays ? "stays on" : "leaves"} its busy node`, async (t) => {
    const world = await VolumeWorld.of(t);
    const volumes = [{ type: MountType.BIND, ...mount }];
    await world.deploy("db", { volumes });
    const [first] = world.nodesOf("db");
    await world.deploy("load", { volumes: [], replicas: 3, task: on(first!) });
    await world.deploy("db", { volumes, image: "two" });
    await world.pass(1000);
    t.is(world.nodesOf("db")[0] === first, stays);
    await world.setNode(first!, "drained");
    await world.pass(1000);
    t.regex(world.nodesOf("db").join(), new RegExp(`^[^${first}]$`));
  });
}
