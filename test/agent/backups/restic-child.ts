/**
 * Stands in for an agent: restic-child.js NODE-ID STATE-DIR LOCATION PASSWORD VOLUME backs up a volume, and restores it to STATE-DIR/restored.
 * With a further argument, it freezes that process, which runs in the unit "writer".
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Restic } from "../../../src/agent/backups/restic.js";
import { ResticSteps } from "../../../src/agent/backups/restic-steps.js";
import { isUnitProcess } from "../../../src/agent/daemon-unit.js";
import { TaskFreezes } from "../../../src/agent/task-freezes.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount, Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Repository, ResticStepRequest } from "../../../src/api/generated/tswarm/v1/restic.js";
import { processTask } from "../runtime/task-bed.js";
import { COPY, CREATE, END, NEVER, PREPARE, PRUNE, type Step } from "./restic-bed.js";

const [nodeId = "", stateDir = "", location, password, volume = "", writerPid] = process.argv.slice(2);
const repository = Repository.fromPartial({ location, password });
const isUnit = isUnitProcess();
const runDir = isUnit ? "/run/tswarm" : stateDir;
const writer = Task.fromPartial({
  ...processTask("writer", ["sleep"], {
    mounts: [Mount.fromPartial({ type: MountType.VOLUME, source: volume, target: "/mnt" })],
  }),
  status: { state: TaskState.RUNNING, runtimeStatus: { $case: "container", value: { pid: Number(writerPid) } } },
});
const copy: Step = writerPid ? { $case: "copy", value: { freeze: { volumes: [volume], limitMs: 600_000 } } } : COPY;
const steps = new ResticSteps({
  nodeId,
  nodeName: "child",
  stateDir,
  runDir,
  isUnit,
  volumes: new NodeVolumes({ stateDir, nodeId }),
  tasks: () => (writerPid ? [writer] : []),
  freezes: new TaskFreezes(),
  controller: () => undefined,
  log: console.error,
});
for (const step of [CREATE, PREPARE, copy, PRUNE, END]) {
  const request = ResticStepRequest.fromPartial({ runId: "run", volume, repository, step });
  while (!(await steps.step(request)).isDone);
}
const host = { nodeId, folder: join(stateDir, "work"), unitFolder: isUnit ? runDir : undefined };
const restic = new Restic(host, repository, volume);
const [backup] = await restic.backups(NEVER);
mkdirSync(join(stateDir, "restored"));
await restic.restore(backup!.id, join(stateDir, "restored"), NEVER);
