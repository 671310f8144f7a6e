/**
 * Keeps the backups of a volume that has started empty from pushing out those of the data that was lost. When a backup is of other data than the one
 * before it, the retention no longer applies to the earlier ones.
 */
import type { BackupRecord, BackupRun, Shrinkage } from "../../../../api/generated/tswarm/v1/backups.js";
import type { Snapshot } from "../../../../api/generated/tswarm/v1/restic.js";
import { compareTimes, timestampOf } from "../../../../api/time.js";
import { isDump } from "../../../../model/backups/health.js";
import type { RecordWriter } from "../../../resource-records.js";
import { PINS } from "../volumes/records.js";
import { BACKUPS, recordOf, TARGETS } from "./records.js";
import { targetsWithBackups } from "./restorable.js";

/** A volume that has shrunk to this share was emptied in a way that its pin does not show, as by hand. */
const EMPTIED_SHARE = 0.1;

/** Whether a backup is of other data than the last. A cluster's first counts too: a lost one may have made the rest. */
export function isOfOtherData({ last, lineage }: BackupRecord, snapshot: Snapshot, ofPin: string | undefined): boolean {
  return lineage === "" || lineage !== ofPin || hasShrunk(last, snapshot);
}

/** The sizes of a dump and of files cannot be compared. */
export function hasShrunk(before: Snapshot | undefined, snapshot: Snapshot): boolean {
  return before !== undefined && isDump(before) === isDump(snapshot) && snapshot.bytes < before.bytes * EMPTIED_SHARE;
}

/** Says whether the backups have shrunk. That lasts until the former size is back, or the operator accepts it. */
function shrinkageOf({ last, shrinkage }: BackupRecord, snapshot: Snapshot): Shrinkage | undefined {
  const before = shrinkage?.before ?? last;
  if (hasShrunk(before, snapshot)) return { before };
  const wasAcceptedEmpty = !shrinkage && last?.bytes === 0;
  return snapshot.bytes === 0 && !wasAcceptedEmpty ? { before: undefined } : undefined;
}

/** Records a backup that has passed its check. The size of the cluster's state is not judged, because it follows that of the log. */
export function noteBackup(tx: RecordWriter, run: BackupRun, snapshot: Snapshot): Shrinkage | undefined {
  const record = recordOf(tx, run);
  const shrinkage = run.volume === "" || run.acceptsSize ? undefined : shrinkageOf(record, snapshot);
  // A backup that follows a change is not kept for long, so it stands in for no scheduled one.
  const covered = run.changeAttempt ? record.covered : run.started;
  BACKUPS.put(tx, { ...record, last: snapshot, covered, shrinkage, stateDigest: run.stateDigest });
  return shrinkage;
}

/** Records of which data a run's new snapshot is. */
export function noteLineage(tx: RecordWriter, run: BackupRun, snapshot: Snapshot): void {
  const record = recordOf(tx, run);
  const pin = PINS.get(tx, run.volume);
  const lineage = run.volume === "" ? "cluster" : (pin?.lineage ?? run.id);
  const keepsBefore = isOfOtherData(record, snapshot, lineage) ? snapshot.time : record.keepsBefore;
  const sameSince = record.keepsBefore ? (record.lineageSince ?? record.keepsBefore) : timestampOf(0);
  const lineageSince = record.lineage === lineage ? sameSince : snapshot.time;
  const hasStartedEmpty = pin?.hasStartedEmpty && targetsWithBackups(tx, run.volume).length > 0;
  BACKUPS.put(tx, { ...record, lineage, keepsBefore, lineageSince });
  if (pin) PINS.put(tx, { ...pin, lineage, hasStartedEmpty });
}

/**
 * Records that the cluster's state may be a restored one, so that its next backups do not push out later ones that it knows nothing of. The sign of that is
 * a backup of the state that is begun again, which a change of leader can also cause.
 */
export function noteStateRestored(tx: RecordWriter): void {
  for (const record of BACKUPS.all(tx)) if (record.volume === "") BACKUPS.put(tx, { ...record, lineage: "" });
}

/** Records that a volume has the data of a backup again, so that the retention applies to that backup's predecessors too. Its pin must be written. */
export function noteRestored(tx: RecordWriter, volume: string, target: string, snapshot: Snapshot): void {
  const pin = PINS.get(tx, volume);
  if (!pin || !TARGETS.get(tx, target)) return;
  const record = recordOf(tx, { volume, target });
  const lineage = `backup ${snapshot.id}`;
  // One of the backups since the loss may be restored by mistake. The protection of the earlier ones then stays.
  const isEarlier = compareTimes(snapshot.time, record.keepsBefore) < 0;
  BACKUPS.put(tx, { ...record, lineage, keepsBefore: isEarlier ? undefined : record.keepsBefore });
  PINS.put(tx, { ...pin, lineage });
}
