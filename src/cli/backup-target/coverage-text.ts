/** Says what a target backs up by itself, once it is created or has become the nightly one. The module is pure. */
import type { BackupTarget, NightlyVolume } from "../../api/generated/tswarm/v1/backups.js";
import { BACKUP_LABEL, NO_SCHEDULE } from "../../model/backups/labels.js";
import { NIGHTLY_LIMIT_TEXT, NIGHTLY_SCHEDULE } from "../../model/backups/nightly.js";
import { counted, formatBytes } from "../../model/text/format.js";

export function coverageLines(target: BackupTarget, volumes: readonly NightlyVolume[]): readonly string[] {
  const zone = target.timeZone || "UTC";
  const state =
    target.clusterSchedule === ""
      ? "the cluster's state is not backed up without --cluster-schedule"
      : `the cluster's state is backed up at "${target.clusterSchedule}" (${zone}), and after each change`;
  if (!target.isNightly) {
    return [state, `a volume is backed up to ${target.name} only if it has the label ${BACKUP_LABEL.schedule}`];
  }
  const covered = volumes.filter(({ isTooLarge }) => !isTooLarge);
  const totalBytes = covered.reduce((sum, { sizeBytes = 0 }) => sum + sizeBytes, 0);
  const least = covered.some(({ sizeBytes }) => sizeBytes === undefined) ? "at least " : "";
  const present =
    covered.length === 0 ? "none yet" : `${counted(covered.length, "volume")} with ${least}${formatBytes(totalBytes)}`;
  const line = ({ name, sizeBytes, isTooLarge }: NightlyVolume): string => {
    const size = sizeBytes === undefined ? "not measured" : formatBytes(sizeBytes);
    const left = `; left out, because a volume above ${NIGHTLY_LIMIT_TEXT} needs the label ${BACKUP_LABEL.schedule}`;
    return `  ${name}: ${size}${isTooLarge ? left : ""}`;
  };
  return [
    state,
    `pinned volumes without a schedule of their own are backed up at "${NIGHTLY_SCHEDULE}" (${zone}): ${present}`,
    ...volumes.map(line),
    `to exempt a volume, set the label ${BACKUP_LABEL.schedule}=${NO_SCHEDULE} on its service or its mount`,
  ];
}
