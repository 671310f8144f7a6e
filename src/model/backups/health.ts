/** Judges the backups of a volume or of the cluster's state, alike for commands, diagnoses and metrics. This module is pure. */
import { type BackupRun, type BackupStatus, BackupRun_Phase as Phase } from "../../api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../api/generated/tswarm/v1/restic.js";

/** The words are documented and must not change. */
export type BackupState = "ok" | "none" | "running" | "failed" | "overdue" | "invalid";

export function backupState(status: BackupStatus): BackupState {
  if (status.problem !== "") return "invalid";
  if (hasBackupFailed(status)) return "failed";
  // A run that hangs, or that fails again and again, must not hide that backups are missing.
  if (status.isOverdue) return "overdue";
  if (status.run && !hasRunEnded(status.run)) return "running";
  return status.last ? "ok" : "none";
}

/** Tells whether the newest run has failed. One that somebody has cancelled needs no attention. */
export function hasBackupFailed({ run }: BackupStatus): boolean {
  return run?.phase === Phase.FAILED && !run.isCanceled;
}

export function hasRunEnded({ phase }: BackupRun): boolean {
  return phase === Phase.DONE || phase === Phase.FAILED;
}

/** Tells whether the run's backup may lack something that has been written by now. */
export function missesNewWrites({ phase, consistency }: BackupRun): boolean {
  return phase > (consistency === Consistency.CONSISTENCY_STOPPED ? Phase.FINISHING : Phase.CHECKING);
}

/** Tells whether the run keeps the volume's tasks stopped. */
export function isFinalPass({ phase }: BackupRun): boolean {
  return phase === Phase.STOPPING || phase === Phase.FINISHING;
}
