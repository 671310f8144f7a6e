/** Tests what the leader does for data that does not follow its task: anonymous volumes, and bind mounts without a pin. */
import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { reapableTasks } from "../../../src/manager/orchestrator/reaper.js";
import { PASSES_VOLUMES, volumeDonor } from "../../../src/manager/task-rules/task-succession.js";
import { FEATURES_LABEL } from "../../../src/model/labels/node-labels.js";
import { BackupWorld, labelled } from "../backups/backup-world.js";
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

for (const [what, wish, phase] of [
  ["is not stopped for a backup", { volumes: ["data", ""] }, Phase.FAILED],
  ["is copied live", { volumes: ["data", ""], labels: labelled({ live: "true" }) }, Phase.DONE],
] as const) {
  test(`on an older node, a task with an anonymous volume ${what}`, async (t) => {
    const world = await BackupWorld.of(t, wish);
    await world.volumes.changeNode("b", (node) => {
      const engine = { ...node.description!.engine!, labels: { [FEATURES_LABEL]: "volume-pins,backups" } };
      return { ...node, description: { ...node.description!, engine } };
    });
    const before = world.volumes.running("db");
    const run = await world.start();
    t.is(run().phase, phase);
    t.is(
      /task db\.1\b.* anonymous volumes; the older tswarm on node b cannot keep them/.test(run().error),
      phase === Phase.FAILED,
    );
    t.deepEqual(world.volumes.running("db"), before);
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
