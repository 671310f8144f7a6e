/** Records the bad backups that failed runs and restores have revealed, so that no list calls them good. */
import { BackupChecks, type BackupRun } from "../../../../api/generated/tswarm/v1/backups.js";
import type { Damage } from "../../../../api/generated/tswarm/v1/restic.js";
import type { VolumeRestore } from "../../../../api/generated/tswarm/v1/restores.js";
import { compareTimes, timestampOf } from "../../../../api/time.js";
import type { BackupSubject } from "../../../../model/backups/health.js";
import { withoutLoadOutput } from "../../../../model/status/program-output.js";
import { refusalOf } from "../../../../model/status/sentence-facts.js";
import type { RecordWriter } from "../../../resource-records.js";
import { BACKUPS, recordOf, TARGETS } from "./records.js";

/** The limit on remembered ids. Each run notes them in the repository, so they pile up only while that fails. */
const MAX_FAULTY = 16;

/** Records a snapshot that a failed run could not remove, so that it is never restored. */
export function noteFaulty(tx: RecordWriter, run: BackupRun, error: Error): void {
  const id = refusalOf(error, "faulty-backup")?.backupId;
  const record = recordOf(tx, run);
  if (id === undefined || !TARGETS.get(tx, run.target) || record.faultyIds.includes(id)) return;
  BACKUPS.put(tx, { ...record, faultyIds: [...record.faultyIds, id].slice(-MAX_FAULTY) });
}

/** Records a backup that a restore could not read. A damage with a remedy makes the next check read all data. */
export function noteUnreadable(tx: RecordWriter, subject: BackupSubject, error: Error): void {
  const { backupId, cause = "" } = refusalOf(error, "unreadable-backup") ?? {};
  const remedy = `to find the backups that are intact, run "tsctl backup verify ${subject.volume}"`;
  if (backupId) addDamage(tx, subject, { snapshotIds: [backupId], cause, remedy });
}

/** Records that the repository did not list a backup, if that is still the last one. */
export function noteMissing(tx: RecordWriter, subject: BackupSubject, id: string): void {
  const cause = `target ${subject.target} has lost the last backup, or cannot read it`;
  if (recordOf(tx, subject).last?.id === id) addDamage(tx, subject, { snapshotIds: [id], cause, remedy: "" });
}

/**
 * Records how the load of a dump has ended. Neither a new backup nor the load of an older one ends a failure, since
 * newer dumps probably fail alike.
 * @param error undefined after a success
 */
export function noteLoad(
  tx: RecordWriter,
  { source, target, snapshot }: VolumeRestore,
  nowMs: number,
  error?: string,
): void {
  const record = recordOf(tx, { volume: source, target });
  const known = record.checks?.failedLoad;
  const isNews = known ? compareTimes(snapshot?.time, known.snapshot?.time) >= 0 : error !== undefined;
  if (!isNews || !TARGETS.get(tx, target)) return;
  const failedLoad =
    error === undefined ? undefined : { snapshot, error: withoutLoadOutput(error), time: timestampOf(nowMs) };
  BACKUPS.put(tx, { ...record, checks: BackupChecks.fromPartial({ ...record.checks, failedLoad }) });
}

function addDamage(tx: RecordWriter, subject: BackupSubject, found: Damage): void {
  if (!TARGETS.get(tx, subject.target)) return;
  const record = recordOf(tx, subject);
  const known = record.checks?.damage;
  const damage = {
    snapshotIds: [...new Set([...(known?.snapshotIds ?? []), ...found.snapshotIds])],
    cause: known?.cause ?? found.cause,
    remedy: known?.remedy || found.remedy,
  };
  BACKUPS.put(tx, { ...record, checks: BackupChecks.fromPartial({ ...record.checks, damage }) });
}
