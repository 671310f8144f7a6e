/** Keeps an update from stopping a task until its `pre_stop` has succeeded, if the service asks for that. Pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { answeredFailure, pausesOnPreStop, preStopRequest } from "../../model/hooks/early-pre-stop.js";
import { hooksOf, hookText } from "../../model/hooks/lifecycle-hooks.js";
import { isTswarmAgent } from "../../model/labels/node-labels.js";
import { PRE_STOP_FOR_LABEL, taskLabel } from "../../model/labels/task-label.js";
import { readinessOf } from "../../model/readiness/readiness.js";
import { type UpdateCause, withUpdate } from "../../model/status/update-report.js";
import { type Action, type ActionGroup, desire } from "./action.js";
import { isUp } from "./node-condition.js";
import type { ClusterContext } from "./slot.js";

const ROLLBACKS: readonly (UpdateState | undefined)[] = [UpdateState.ROLLBACK_STARTED, UpdateState.ROLLBACK_PAUSED];

/**
 * Returns what is done instead of stopping a task of an earlier version; undefined when it may stop.
 * @param next its successor, which is ready
 */
export function awaitPreStop(
  service: Service,
  old: Task,
  next: Task,
  context: ClusterContext,
): ActionGroup | undefined {
  if (!isGuarded(service, old, context)) return undefined;
  const failure = isTswarmAgent(context.node(old.nodeId)?.description)
    ? answeredFailure(old, next.id)
    : "the task's node runs Docker, which runs no pre_stop hook, so move the node to tswarm";
  if (failure === "") return undefined;
  if (failure === undefined) return preStopRequest(old) === next.id ? [] : [requestPreStop(old, next.id)];
  // Without a successor, the slot gets its turn again in the next update.
  if (service.updateStatus?.state !== UpdateState.UPDATING) return [desire(next.id, TaskState.SHUTDOWN)];
  const cause: UpdateCause = { kind: "not-handed-over", member: taskLabel(old), quote: failure };
  const status = withUpdate({ ...service.updateStatus, state: UpdateState.PAUSED }, { kind: "paused", cause });
  return [{ kind: "update-status", of: service, status }];
}

/** @param successorId undefined withdraws the request */
export function requestPreStop({ id }: Task, successorId: string | undefined): Action {
  return { kind: "label", taskId: id, name: PRE_STOP_FOR_LABEL, value: successorId };
}

/** Nothing that may be the repair is held up: a rollback, a new hook, or the replacement of an unhealthy task. */
function isGuarded({ spec, updateStatus }: Service, old: Task, context: ClusterContext): boolean {
  return (
    pausesOnPreStop(spec?.annotations) &&
    !ROLLBACKS.includes(updateStatus?.state) &&
    hooksOf(old.spec, "pre_stop").length > 0 &&
    hookText(old.spec, "pre_stop") === hookText(spec?.task, "pre_stop") &&
    isUp(old, context) &&
    readinessOf(old) !== "unhealthy"
  );
}
