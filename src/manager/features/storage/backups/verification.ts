/**
 * Serves `tsctl backup verify`. Only the result is stored, because the client asks again when the leader changes. It
 * does not lock the volume, so a reading of hours delays no restore, and it works for a volume that no longer exists.
 */
import { type VerifyBackupsRequest, VerifyBackupsResponse } from "../../../../api/generated/tswarm/v1/backups.js";
import { ResticService, ResticStepRequest } from "../../../../api/generated/tswarm/v1/restic.js";
import { failedPrecondition, invalidArgument, StatusError } from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import { nodeNameOf } from "../../../calls/names.js";
import { CALL_TIMEOUT_MS, isTemporary, nodeError } from "../volumes/operation-driver.js";
import { checkVolumeName } from "../volumes/volume-pins-service.js";
import { type ResticStep, readyVolumeNode, type StepDependencies } from "./node-steps.js";
import { checkWritable } from "./read-only-targets.js";
import { isRunning, newestRun, recordOf } from "./records.js";
import { repositoryOf, targetFor } from "./repositories.js";
import { ALL_DATA, noteCheck } from "./repository-checks.js";

/** @throws StatusError */
export async function verifyBackups(
  { store, caller, clock, nodeId: selfId }: StepDependencies,
  { id, volume, target: asked, hasBegun, removesDamaged, ends }: VerifyBackupsRequest,
  cause?: Cause,
): Promise<VerifyBackupsResponse> {
  if (!/^[\w-]{1,64}$/.test(id))
    throw invalidArgument(
      "the request to verify backups needs an ID of up to 64 letters and digits; if tsctl sent it, please report that as a bug in tswarm",
    );
  if (volume !== "") checkVolumeName(volume);
  const target = store.view((read) => targetFor(read, volume, asked));
  if (removesDamaged) store.view((read) => checkWritable(read, target, "no backup can be removed"));
  const subject = { volume, target: target.name };
  const run = store.view((read) => newestRun(read, recordOf(read, subject)));
  if (run && isRunning(run) && !hasBegun) return VerifyBackupsResponse.fromPartial(subject);
  const nodeId = store.view((read) => readyVolumeNode(read, volume)) ?? selfId;
  const nodeName = store.view((read) => nodeNameOf(read, nodeId));
  const repository = ends ? undefined : store.view((read) => repositoryOf(read, target, volume));
  const ask = async (step: ResticStep, damagedIds: readonly string[] = []) => {
    const request = { nodeId, runId: `verify-${id}`, volume, repository, step, damagedIds };
    try {
      return await caller.ask(ResticService.step, ResticStepRequest.fromPartial(request), CALL_TIMEOUT_MS);
    } catch (error) {
      throw error instanceof StatusError && !isTemporary(error)
        ? failedPrecondition(nodeError(nodeName, error))
        : error;
    }
  };
  const { isDone, progress, damage } = await ask(
    ends ? { $case: "end", value: {} } : { $case: "check", value: ALL_DATA },
  );
  const response = { target: target.name, nodeName, isDone, progress, damage };
  if (ends || !isDone) return response;
  const record = (left: typeof damage) =>
    store.update((tx) => noteCheck(tx, subject, ALL_DATA, left, clock.now()), cause);
  if (!removesDamaged || !damage?.snapshotIds.length) {
    await record(damage);
    return response;
  }
  const removal = { retention: undefined, keepsBefore: undefined, removesDamaged };
  if (!(await ask({ $case: "prune", value: removal }, damage.snapshotIds)).isDone)
    return { ...response, isDone: false };
  // The last backup stays listed, so that the volume is not shown as backed up until it has a new one.
  const { last } = store.view((read) => recordOf(read, subject));
  await record({ ...damage, snapshotIds: damage.snapshotIds.filter((one) => one === last?.id) });
  return response;
}
