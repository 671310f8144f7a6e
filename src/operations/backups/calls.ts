/** Reads the state of backups from the leader. */
import { type BackupOverview, BackupsService } from "../../api/generated/tswarm/v1/backups.js";
import { type Connection, unlessStatus } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { Status } from "../rpc-status.js";

/** A short limit for views that also work without backups, so that they do not hang while there is no leader. */
const OPTIONAL_TIMEOUT_MS = 3000;

/** Reads the targets and the state of all backups. @throws ClientError */
export function getBackups(connection: Connection): Promise<BackupOverview> {
  return connection.call(BackupsService.getBackups, {});
}

/** As {@link getBackups}, but undefined if the manager is Docker's. @throws ClientError */
export function knownBackups(connection: Connection): Promise<BackupOverview | undefined> {
  return unlessStatus(Status.UNIMPLEMENTED, connection.call(BackupsService.getBackups, {}));
}

/** Reads the same for a view that works without it. Undefined means that nothing is known, and not that all is well. */
export async function findBackups(
  connection: Connection,
  timeoutMs = OPTIONAL_TIMEOUT_MS,
): Promise<BackupOverview | undefined> {
  return unlessFailed(connection.call(BackupsService.getBackups, {}, timeoutMs));
}
