/** Chooses the backup that a restore uses. The module is pure. */
import { Consistency, type Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import type { StartRestoreRequest } from "../../api/generated/tswarm/v1/restores.js";
import { compareTimes, timestampMs, utcText } from "../../api/time.js";
import { failedPrecondition, invalidArgument, notFound } from "../../rpc/status-error.js";

export type BackupWish = Pick<StartRestoreRequest, "volume" | "at" | "snapshotId" | "newName">;

/**
 * @param snapshots what the target's repository has, the oldest first
 * @param last the last backup that the cluster has made there
 * @throws StatusError
 */
export function chooseBackup(
  wish: BackupWish,
  target: string,
  snapshots: readonly Snapshot[],
  last?: Snapshot,
): Snapshot {
  const { volume, at, snapshotId, newName } = wish;
  if (snapshots.length === 0) throw notFound(`target ${target} has no backup of volume ${volume}`);
  const chosen = snapshotId === "" ? byTime(wish, snapshots) : byId(wish, snapshots);
  // restic leaves a snapshot that it cannot read out of its list.
  if (last && !at && snapshotId === "" && compareTimes(chosen.time, last.time) < 0) {
    throw failedPrecondition(
      `the last backup of volume ${volume}, ${last.id} of ${utcText(timestampMs(last.time))}, is missing or unreadable on target ${target}: check the target, or use the one before with "--backup ${chosen.id}"`,
    );
  }
  if (chosen.consistency !== Consistency.CONSISTENCY_DUMP || newName !== "") return chosen;
  throw failedPrecondition(
    `backup ${chosen.id} is a dump, which cannot replace the files of volume ${volume}: add "--as ${volume}-dump", then load it into the database`,
  );
}

/** Lists show times to the second, so a backup's own time, as shown, chooses that backup. */
function byTime({ volume, at }: BackupWish, snapshots: readonly Snapshot[]): Snapshot {
  const chosen = snapshots.findLast(({ time }) => !at || (time?.seconds ?? 0) <= at.seconds);
  if (chosen) return chosen;
  const [wanted, oldest] = [at, snapshots[0]!.time].map((time) => utcText(timestampMs(time)));
  throw notFound(`volume ${volume} has no backup up to ${wanted}: the oldest is of ${oldest}`);
}

function byId({ volume, snapshotId }: BackupWish, snapshots: readonly Snapshot[]): Snapshot {
  const [chosen, other] = snapshots.filter(({ id }) => id.startsWith(snapshotId) || snapshotId.startsWith(id));
  const advice = `"tsctl volume backups ${volume}" lists them`;
  if (!chosen) throw notFound(`volume ${volume} has no backup ${snapshotId}: ${advice}`);
  if (other) throw invalidArgument(`several backups of volume ${volume} begin with ${snapshotId}: ${advice}`);
  return chosen;
}
