/** Calls the leader's service for backups, which a leader of an earlier release does not have. */
import { type BackupOverview, BackupsService } from "../../api/generated/tswarm/v1/backups.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { requireSupport, unlessOutdated } from "../volumes/pins.js";

/** What only adds backups to something else does not wait for the whole timeout of a call when there is no leader. */
const OPTIONAL_TIMEOUT_MS = 3000;

/** Reads the targets and the state of all backups. @throws as {@link requireSupport} */
export function getBackups(connection: Connection): Promise<BackupOverview> {
  return requireSupport("using backups", connection.call(BackupsService.getBackups, {}));
}

/** As {@link getBackups}, but undefined for a manager that is too old to make backups. @throws ClientError */
export function knownBackups(connection: Connection): Promise<BackupOverview | undefined> {
  return unlessOutdated(connection.call(BackupsService.getBackups, {}));
}

/** Reads the same for a view that works without it. Undefined means that nothing is known, and not that all is well. */
export async function findBackups(
  connection: Connection,
  timeoutMs = OPTIONAL_TIMEOUT_MS,
): Promise<BackupOverview | undefined> {
  return unlessFailed(connection.call(BackupsService.getBackups, {}, timeoutMs));
}
