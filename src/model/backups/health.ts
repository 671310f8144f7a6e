/** Rates the backups of a volume or of the cluster's state, alike for commands, the diagnosis and metrics. Pure. */
import {
  type BackupRun,
  type BackupStatus,
  BackupRun_Phase as Phase,
  type Shrinkage,
} from "../../api/generated/tswarm/v1/backups.js";
import { Consistency, type Damage, type Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import { timestampMs, utcText } from "../../api/time.js";
import { firstFew, formatBytes } from "../text/format.js";

/** The words are documented and must not change. */
export type BackupState = "ok" | "none" | "running" | "failed" | "overdue" | "invalid" | ContentFault;
type ContentFault = "damaged" | "empty" | "shrunk" | "unloadable";

/** Scheduled backups read one of this many parts of a repository's data each day. */
export const DATA_PARTS = 30;
const MAX_NAMED_IDS = 3;

export function backupState(status: BackupStatus): BackupState {
  if (status.problem !== "") return "invalid";
  if (hasBackupFailed(status)) return "failed";
  // A run that hangs, or that fails again and again, must not hide that backups are missing.
  if (status.isOverdue) return "overdue";
  const fault = contentFault(status);
  if (fault) return fault;
  if (status.run && !hasRunEnded(status.run)) return "running";
  return status.last ? "ok" : "none";
}

/** Says what is wrong with the backups that exist. */
export function contentFault({ checks, shrinkage, last }: BackupStatus): ContentFault | undefined {
  if (checks?.damage) return "damaged";
  if (shrinkage) return last?.bytes ? "shrunk" : "empty";
  return checks?.failedLoad && "unloadable";
}

export function damageText({ cause, snapshotIds: ids, remedy }: Damage): string {
  const lost = `${ids.length === 1 ? "backup" : "backups"} ${firstFew(ids, MAX_NAMED_IDS)}`;
  const effect = ids.length > 0 ? `${lost} cannot be restored` : remedy ? "" : "no backup depends on the lost data";
  return [cause, effect, remedy].filter(Boolean).join("; ");
}

export function shrinkageText({ bytes }: Snapshot, { before }: Shrinkage): string {
  const earlier =
    before && `, while backup ${before.id} of ${utcText(timestampMs(before.time))} has ${formatBytes(before.bytes)}`;
  return `the last backup ${bytes === 0 ? "is empty" : `has ${formatBytes(bytes)}`}${earlier ?? ""}`;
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

/** Tells whether the run keeps the volume's tasks frozen or stopped. */
export function isFinalPass({ phase }: BackupRun): boolean {
  return phase === Phase.STOPPING || phase === Phase.FINISHING;
}

/** What is backed up, and where to. It has a repository of its own. An empty volume stands for the cluster's state. */
export type BackupSubject = Pick<BackupStatus, "volume" | "target">;

export function subjectText({ volume }: Pick<BackupStatus, "volume">): string {
  return volume === "" ? "the cluster's state" : `volume ${volume}`;
}

export function isDump(backup: Pick<Snapshot, "consistency"> | undefined): boolean {
  return backup?.consistency === Consistency.CONSISTENCY_DUMP;
}
