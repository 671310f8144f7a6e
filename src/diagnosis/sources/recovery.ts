/** Adds to a snapshot what is held since the cluster was recovered. */
import { type GetRecoveryResponse, RecoveriesService } from "../../api/generated/tswarm/v1/recovery.js";
import { unlessFailed } from "../../operations/failure.js";
import { LEADER_TIMEOUT_MS, type Source, UNUSED_MS, whole } from "./source.js";

export const HOLDS: Source<GetRecoveryResponse> = {
  ask: ({ connection, timeoutMs = LEADER_TIMEOUT_MS }) =>
    unlessFailed(connection.call(RecoveriesService.getRecovery, {}, timeoutMs)),
  forViewer: whole,
  outdatedBy: () => ["tswarm.recovery"],
  intervalMs: () => UNUSED_MS,
  keepsLast: true,
};
