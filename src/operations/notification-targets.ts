/** Asks the leader for the notification targets, for commands that also work without an answer. */
import { NotificationsService, type NotificationTarget } from "../api/generated/tswarm/v1/notifications.js";
import type { Connection } from "./connection.js";
import { unlessFailed } from "./failure.js";

const LEADER_TIMEOUT_MS = 3000;

/** @returns undefined when no leader of tswarm answers */
export async function findNotificationTargets(
  connection: Connection,
  timeoutMs: number = LEADER_TIMEOUT_MS,
): Promise<readonly NotificationTarget[] | undefined> {
  return (await unlessFailed(connection.call(NotificationsService.listTargets, {}, timeoutMs)))?.targets;
}
