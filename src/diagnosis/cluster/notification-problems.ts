/** Finds the notification targets to which the leader cannot deliver. This module is pure. */
import { timestampMs } from "../../api/time.js";
import { isHeartbeat } from "../../model/notifications/notification-kinds.js";
import { counted } from "../../model/text/format.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Problem } from "../problem.js";
import { CLUSTER, tsctl } from "../wording.js";

export function notificationProblems({ notifications = [] }: ClusterSnapshot): readonly Problem[] {
  return notifications
    .filter(({ error }) => error !== "")
    .map(({ name, kind, error, waiting, failingSince }) => ({
      kind: "notification-failed",
      key: `notify/${name}`,
      severity: "warning",
      subject: CLUSTER,
      summary: `${isHeartbeat({ kind }) ? "heartbeats" : "notifications"} do not reach the notification target "${name}"`,
      cause: waiting > 0 ? `${error}; the target's queue has ${counted(waiting, "unsent message")}` : error,
      command: tsctl("notify test", name),
      sinceMs: timestampMs(failingSince) || undefined,
    }));
}
