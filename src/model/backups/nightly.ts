/** What a cluster backs up without being asked, and when. The module is pure. */
import { formatBytes } from "../text/format.js";
import { BACKUP_LABEL, NO_SCHEDULE } from "./labels.js";

export const NIGHTLY_SCHEDULE = "0 3 * * *";
/** The state follows the volumes, so that its backup knows of theirs. */
export const NIGHTLY_STATE_SCHEDULE = "30 3 * * *";
export const NIGHTLY_LIMIT_TEXT = "10 GB";
const NIGHTLY_LIMIT_BYTES = 10e9;
/** A volume that has nightly backups keeps them beyond the limit, unless it grows by more than this factor between two of them. */
const MAX_GROWTH = 2;

/** Returns the size above which a volume needs a label. @param lastBytes the size of the backup that the next one continues */
export function nightlyLimitBytes(lastBytes = 0): number {
  return Math.max(NIGHTLY_LIMIT_BYTES, MAX_GROWTH * lastBytes);
}

export function tooLargeText(sizeBytes: number): string {
  return (
    `the volume has at least ${formatBytes(sizeBytes)}, and nightly backups leave out a volume above ${NIGHTLY_LIMIT_TEXT} that has no label; ` +
    `set the label ${BACKUP_LABEL.schedule} to a cron expression, or to "${NO_SCHEDULE}" if the data needs no backup`
  );
}
