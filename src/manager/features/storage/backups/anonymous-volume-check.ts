/** COMPAT(0.2.0): keeps a backup from stopping a task whose older node would then discard its anonymous volumes. */
import { Mount_Type as MountType } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { BackupRun } from "../../../../api/generated/tswarm/v1/backups.js";
import { VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import { BACKUP_LABEL } from "../../../../model/backups/labels.js";
import { hasFeature } from "../../../../model/labels/node-labels.js";
import { taskLabel, taskName } from "../../../../model/labels/task-label.js";
import { ANONYMOUS_NAME } from "../../../../model/volumes/unpinned-data.js";
import { readWorkload } from "../../../../model/workload.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import { CALL_TIMEOUT_MS } from "../volumes/operation-driver.js";
import type { StepDependencies } from "./node-steps.js";
import { stopsTasks, usersOf } from "./run-plan.js";

/** Such a node cannot tell whether the volumes hold files, so empty ones count too. @throws StatusError */
export async function checkKeepsAnonymous(run: BackupRun, { store, caller }: StepDependencies): Promise<void> {
  const { nodeId, nodeName } = run;
  const isOlder = store.view((read) => !hasFeature(read.get("node", nodeId)?.description, "anonymous-volumes"));
  const users = isOlder && stopsTasks(run) ? store.view((read) => usersOf(run, read)) : [];
  if (users.length === 0) return;
  const { volumes, problem } = await caller.ask(VolumeAccessService.list, { nodeId, name: "" }, CALL_TIMEOUT_MS);
  if (problem !== "") throw failedPrecondition(problem);
  const task = users.find((one) => {
    const { mounts } = readWorkload(one.spec).settings;
    const isAnonymous = (name: string) => ANONYMOUS_NAME.test(name) && !mounts.some(({ source }) => source === name);
    return (
      mounts.some(({ type, source }) => type === MountType.VOLUME && source === "") ||
      volumes.some(({ name, users: names }) => isAnonymous(name) && names.includes(taskName(one)))
    );
  });
  if (!task) return;
  throw failedPrecondition(
    `the backup has to stop task ${taskLabel(task)}, which would delete its anonymous volumes; the older tswarm on node ${nodeName} cannot keep them; ` +
      `upgrade the node, or set the label ${BACKUP_LABEL.dump} or ${BACKUP_LABEL.live} to back up without stopping the task`,
  );
}
