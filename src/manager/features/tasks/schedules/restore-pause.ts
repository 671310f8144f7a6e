/** Pauses the schedules of a restored cluster. The lost one may have run their times since the backup, and their data is not back yet. */
import {
  RestorePause,
  JobRun_State as RunState,
  type ScheduleRecord,
} from "../../../../api/generated/tswarm/v1/schedules.js";
import { timestampOf } from "../../../../api/time.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { isRehearsal, type StateRestore } from "../../../state-restore.js";
import { isActive, SCHEDULES } from "./records.js";

const INTERRUPTED = "the cluster was restored from a backup that was made during the run";

/** The runs that were under way end too, because their tasks would begin again. */
export function pauseAfterRestore(tx: Transaction, { timeMs }: StateRestore): void {
  const stopped = { state: RunState.STOPPED, reason: INTERRUPTED, ended: timestampOf(timeMs) };
  for (const record of SCHEDULES.all(tx)) {
    const runs = record.runs.map((run) => (isActive(run) ? { ...run, ...stopped } : run));
    SCHEDULES.put(tx, { ...record, runs, isPaused: true, isPausedByRestore: true });
  }
}

export function restorePauseOf(read: StoreReader, record: ScheduleRecord | undefined): RestorePause {
  if (isRehearsal(read)) return RestorePause.RESTORE_PAUSE_REHEARSAL;
  return record?.isPausedByRestore ? RestorePause.RESTORE_PAUSE_UNTIL_RESUMED : RestorePause.RESTORE_PAUSE_NONE;
}

/** @param serviceIds none for all @returns the ids of the jobs whose pause has ended @throws StatusError */
export function endRestorePause(tx: Transaction, serviceIds: readonly string[]): readonly string[] {
  if (isRehearsal(tx))
    throw failedPrecondition(
      'the schedules cannot be resumed, because this cluster was restored as a rehearsal; a rehearsal runs no schedules; start a job by hand with "tsctl job run"',
    );
  const paused = SCHEDULES.all(tx).filter(
    ({ serviceId, isPausedByRestore }) =>
      isPausedByRestore && (serviceIds.length === 0 || serviceIds.includes(serviceId)),
  );
  for (const record of paused) SCHEDULES.put(tx, { ...record, isPausedByRestore: undefined });
  return paused.map(({ serviceId }) => serviceId);
}
