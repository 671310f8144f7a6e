/** Tests which copies a node reports to a recovered cluster, when the tasks that have used them are gone. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { arrivalsOf } from "../../../src/daemon/agent/parts/recovery.js";
import { EXISTING_VOLUMES_LABEL } from "../../../src/model/labels/task-label.js";
import { directoryVolumeName } from "../../../src/model/volumes/volume-directories.js";
import { temporaryDirectory } from "../../temporary-directory.js";

function bed(t: ExecutionContext) {
  const stateDir = temporaryDirectory(t);
  const folder = directoryVolumeName(temporaryDirectory(t));
  const annotations = { labels: { [EXISTING_VOLUMES_LABEL]: `rows,${folder}` } };
  const task = Task.fromPartial({ id: "task", annotations, desiredState: TaskState.RUNNING });
  const warnings: string[] = [];
  const log = (line: string): void => void warnings.push(line);
  const volumes = new NodeVolumes({ stateDir, nodeId: "a", tasks: () => [task], log });
  async function runTask(): Promise<void> {
    await volumes.useDirectories([folder]);
    const drafts = ["rows", "unpinned"].map((name) => ({ name, driver: "", options: {}, labels: {} }));
    await volumes.hold({ taskId: task.id, name: "db.1" }, drafts);
    await volumes.release(task.id);
  }
  return { stateDir, folder, runTask, warnings, file: join(stateDir, "volumes", ".last-uses") };
}

test("a restarted agent reports the last use of each pinned volume and folder that it still has", async (t) => {
  const { stateDir, folder, runTask } = bed(t);
  const startMs = Date.now();
  await runTask();
  const volumes = new NodeVolumes({ stateDir, nodeId: "a" });
  const reported = async (problem?: string): Promise<readonly string[]> =>
    arrivalsOf({ ...(await volumes.list()), problem }, volumes.lastUses.read())
      .flatMap(({ volume, sinceMs }) => (sinceMs >= startMs ? volume : `${volume} too early`))
      .sort();
  t.deepEqual(await reported(), [folder, "rows"].sort());
  await volumes.remove("rows");
  t.deepEqual(await reported(), [folder]);
  t.deepEqual(await reported("the engine does not answer"), [folder, "rows"].sort());
});

test("a record that is damaged or cannot be written keeps no task from its volumes", async (t) => {
  const { stateDir, runTask, warnings, file } = bed(t);
  mkdirSync(join(stateDir, "volumes"));
  writeFileSync(file, "{");
  await runTask();
  t.deepEqual([new NodeVolumes({ stateDir, nodeId: "a" }).lastUses.read().size, warnings], [2, []]);
  mkdirSync(`${file}.new`);
  await runTask();
  t.regex(warnings.join(), /cannot record the use of volume rows/);
});
