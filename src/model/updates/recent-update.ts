/** Tells whether a recent update is the likely reason if the service's tasks fail. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { isSameTask } from "../task-meaning.js";

const RECENT_UPDATE_MS = 3_600_000;

export function hasRecentUpdate({ updateStatus }: Service, nowMs: number): boolean {
  return updateStatus?.state === UpdateState.PAUSED || nowMs - timestampMs(updateStatus?.startedAt) < RECENT_UPDATE_MS;
}

/** Whether a rollback would start other tasks. A forced restart has changed nothing that could be undone. */
export function hasOtherPreviousTask({ previousSpec, spec }: Service): boolean {
  const forceUpdate = spec?.task?.forceUpdate ?? 0;
  return previousSpec?.task !== undefined && !isSameTask({ ...previousSpec.task, forceUpdate }, spec?.task);
}
