/** Stands in for an agent: restic-child.js NODE-ID STATE-DIR LOCATION PASSWORD VOLUME backs up a volume, and restores it to STATE-DIR/restored. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Restic } from "../../../src/agent/backups/restic.js";
import { ResticSteps } from "../../../src/agent/backups/restic-steps.js";
import { isUnitProcess } from "../../../src/agent/daemon-unit.js";
import { TaskFreezes } from "../../../src/agent/task-freezes.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import { Repository, ResticStepRequest } from "../../../src/api/generated/tswarm/v1/restic.js";
import { COPY, CREATE, END, NEVER, PREPARE, PRUNE } from "./restic-bed.js";

const [nodeId = "", stateDir = "", location, password, volume = ""] = process.argv.slice(2);
const repository = Repository.fromPartial({ location, password });
const isUnit = isUnitProcess();
const runDir = isUnit ? "/run/tswarm" : stateDir;
const steps = new ResticSteps({
  nodeId,
  nodeName: "child",
  stateDir,
  runDir,
  isUnit,
  volumes: new NodeVolumes({ stateDir, nodeId }),
  tasks: () => [],
  freezes: new TaskFreezes(),
  controller: () => undefined,
  log: console.error,
});
for (const step of [CREATE, PREPARE, COPY, PRUNE, END]) {
  const request = ResticStepRequest.fromPartial({ runId: "run", volume, repository, step });
  while (!(await steps.step(request)).isDone);
}
const host = { nodeId, folder: join(stateDir, "work"), unitFolder: isUnit ? runDir : undefined };
const restic = new Restic(host, repository, volume);
const [backup] = await restic.backups(NEVER);
mkdirSync(join(stateDir, "restored"));
await restic.restore(backup!.id, join(stateDir, "restored"), NEVER);
