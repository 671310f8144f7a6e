/**
 * Brings the tasks of a service to its newest specification, some slots at a time. The functions are pure: the progress of an update follows
 * from the tasks (slot-progress.ts), and what is to be done next from their sum (update-tally.ts). States and texts are those of SwarmKit; the
 * progress deadline is our own. The judge says when an update has failed.
 */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  TaskState,
  type UpdateConfig_UpdateOrder as UpdateOrder,
  UpdateStatus_UpdateState as UpdateState,
  type UpdateStatus,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs, timestampOf } from "../../api/time.js";
import { nodeMatches, parseConstraints } from "../../model/constraint.js";
import { answerText, fails } from "../../model/ingress/check-results.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { silentPortsText } from "../../model/ingress/silent-routes.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { lostListenerText, silentAwaitedPorts } from "../../model/ports/awaited-ports.js";
import {
  type Blocker,
  readUpdate,
  startedUpdate,
  type UpdateCause,
  type UpdateReport,
  withUpdate,
  withWait,
} from "../../model/status/update-report.js";
import { awaitedChecks } from "../../model/updates/awaited-checks.js";
import { hasLeftPrevious } from "../../model/updates/last-converged.js";
import { deadlineText } from "../../model/updates/progress-deadline.js";
import { judge } from "../../model/verdict/judge.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { stateOf } from "../task-rules/task-life.js";
import { successorLabels } from "../task-rules/task-succession.js";
import type { Action, ActionGroup } from "./action.js";
import { isServing, stopsFirst } from "./handover.js";
import { silentPortCount } from "./node-condition.js";
import { replacement, stop } from "./reconcile-slot.js";
import { type ClusterContext, changedMs, type Slot, wantedTasks } from "./slot.js";
import { madeBy } from "./task-marks.js";
import type { UpdateSettings } from "./update-settings.js";
import type { UpdateTally } from "./update-tally.js";

export interface UpdateDecision {
  /** How many old slots are to be replaced now. */
  readonly start: number;
  /** The change to make to the service, if there is one. */
  readonly change?: Action;
  /** When to decide again even if nothing changes, in ms since 1970. */
  readonly wakeAtMs?: number;
}

/** What a service's budget of members means for its update. */
export interface UpdateBudget {
  /** Says which task must not stop yet, and why. */
  readonly wait: Blocker | undefined;
  /** When a member last came up or stopped. That is progress, also if it was another service's turn. */
  readonly changedMs: number;
}

const IDLE: UpdateDecision = { start: 0 };

export function decideUpdate(
  service: Service,
  settings: UpdateSettings,
  tally: UpdateTally,
  nowMs: number,
  budget?: UpdateBudget,
): UpdateDecision {
  const status = service.updateStatus;
  switch (status?.state ?? UpdateState.UNKNOWN) {
    case UpdateState.PAUSED:
    case UpdateState.ROLLBACK_PAUSED:
      return IDLE;
    case UpdateState.UPDATING:
    case UpdateState.ROLLBACK_STARTED:
      return continueUpdate(service, settings, tally, nowMs, budget);
    default:
      return tally.old === 0 ? IDLE : { start: 0, change: setStatus(service, updatingSince(nowMs)) };
  }
}

export function updatingSince(nowMs: number): UpdateStatus {
  return startedUpdate(UpdateState.UPDATING, { kind: "updating" }, nowMs);
}

function continueUpdate(
  service: Service,
  settings: UpdateSettings,
  tally: UpdateTally,
  nowMs: number,
  budget: UpdateBudget | undefined,
): UpdateDecision {
  const { failureAction, maxFailureRatio, deadlineMs, delayMs } = settings;
  const { awaited } = tally;
  const status = service.updateStatus!;
  const blocker = (awaited && routeBlocker(service, awaited)) ?? budget?.wait;
  const obstacle = blocker ?? (awaited && describeBlocker(awaited));
  const signsMs = [timestampMs(status.startedAt), awaited ? preparedMs(awaited) : 0, budget?.changedMs ?? 0];
  const isReplaced = tally.old === 0 && tally.underWay === 0;
  const monitorMs = delayMs >= settings.monitorMs ? delayMs + 1000 : settings.monitorMs;
  const isMonitored = failureAction !== FailureAction.CONTINUE && tally.watchedFromMs > 0;
  const doneMs = isMonitored ? tally.watchedFromMs + monitorMs : 0;
  const update = {
    failureAction,
    maxFailureRatio,
    deadlineMs,
    slots: tally.total,
    failedSlots: tally.failed,
    lastFailedTaskId: tally.lastFailure,
    stalledSinceMs: obstacle && !isReplaced ? Math.max(tally.lastProgressMs, ...signsMs) : undefined,
  };
  const verdict = judge({ service, isConverged: isReplaced && nowMs >= doneMs, update }, nowMs);
  if (verdict.state === "failed") {
    const cause: UpdateCause =
      verdict.cause.kind === "task-failed"
        ? verdict.cause
        : { kind: "deadline", deadline: deadlineText(verdict.limitMs), blocker: obstacle! };
    return { start: 0, change: failUpdate(service, settings, cause, nowMs) };
  }
  const noted = withUpdate(status, withWait(readUpdate(status), blocker));
  if (noted.message !== status.message) return { start: 0, change: setStatus(service, noted) };
  if (verdict.state === "good") return { start: 0, change: complete(service, nowMs) };
  if (isReplaced) return { start: 0, wakeAtMs: doneMs };
  const inTurn = Math.min(tally.due, Math.max(0, settings.parallelism - tally.underWay));
  // Members that are away are replaced at once, because the slots under way may be waiting for them.
  const start = budget ? Math.max(inTurn, tally.idle) : inTurn;
  return verdict.deadlineMs === undefined ? { start } : { start, wakeAtMs: verdict.deadlineMs };
}

/**
 * When the preparation of a task last made progress. An image that is being pulled reports this as it arrives, and may take as long as it needs.
 * A step that fails and is retried reports an error, which is not progress.
 */
function preparedMs(task: Task): number {
  return stateOf(task) === TaskState.PREPARING && !task.status?.err ? changedMs(task) : 0;
}

/** Says why a running task does not serve its routes or its published ports. */
function routeBlocker({ spec }: Service, task: Task): Blocker | undefined {
  const silence = silentPortsText(task, serviceRouting(spec)?.target);
  if (silence) return { kind: "route", taskId: task.id, text: silence };
  const [port] = silentAwaitedPorts(task);
  if (port) return { kind: "check", taskId: task.id, text: lostListenerText(task, port) };
  const check = awaitedChecks(task, true).find(fails);
  return check && { kind: "check", taskId: task.id, text: answerText(check) };
}

/** Says why a task is not up. */
function describeBlocker({ id, status, desiredState }: Task): Blocker {
  return {
    kind: "task",
    taskId: id,
    state: TaskState[status?.state ?? TaskState.NEW]!.toLowerCase(),
    isHeld: desiredState === TaskState.READY || undefined,
    why: status?.err || status?.message || undefined,
  };
}

/** Pauses or rolls back an update that has failed. */
export function failUpdate(
  service: Service,
  { failureAction }: UpdateSettings,
  cause: UpdateCause,
  nowMs: number,
): Action {
  const status = service.updateStatus!;
  const pause = (state: UpdateState, report: UpdateReport) =>
    setStatus(service, withUpdate({ ...status, state }, report));
  // A rollback is never rolled back.
  if (status.state === UpdateState.ROLLBACK_STARTED)
    return pause(UpdateState.ROLLBACK_PAUSED, { kind: "rollback-paused", cause, kept: readUpdate(status).kept });
  if (failureAction !== FailureAction.ROLLBACK || hasLeftPrevious(service))
    return pause(UpdateState.PAUSED, { kind: "paused", cause });
  if (!service.previousSpec)
    return pause(UpdateState.PAUSED, { kind: "paused", cause, obstacle: { kind: "no-previous" } });
  const started = startedUpdate(UpdateState.ROLLBACK_STARTED, { kind: "rolled-back", cause }, nowMs);
  return { kind: "roll-back", of: service, status: started };
}

function complete(service: Service, nowMs: number): Action {
  const status = service.updateStatus!;
  const [state, report]: [UpdateState, UpdateReport] =
    status.state === UpdateState.ROLLBACK_STARTED
      ? [UpdateState.ROLLBACK_COMPLETED, { kind: "rollback-completed", kept: readUpdate(status).kept }]
      : [UpdateState.COMPLETED, { kind: "completed" }];
  return setStatus(service, withUpdate({ ...status, state, completedAt: timestampOf(nowMs) }, report));
}

function setStatus(service: Service, status: UpdateStatus): Action {
  return { kind: "update-status", of: service, status };
}

/**
 * Replaces the task of a slot. A task that runs is stopped only when the new one is ready to take over; see handover.ts.
 * @param update the update that is in progress; see updateInProgress
 */
export function replaceSlot(slot: Slot, order: UpdateOrder, update: string, context: ClusterContext): ActionGroup {
  const wanted = wantedTasks(slot);
  const waits = stopsFirst(slot, order, context);
  const kept = wanted
    .filter((task) => isServing(slot, task, order, context) && !(waits && mustFreeVolume(task, context)))
    .sort((a, b) => silentPortCount(b, context) - silentPortCount(a, context))
    .at(-1);
  const stopped = wanted.filter((task) => task !== kept).map(stop);
  const labels = { ...madeBy(update), ...(kept && successorLabels(kept.id, waits)) };
  return [...stopped, replacement(slot, kept && !waits ? TaskState.RUNNING : TaskState.READY, labels)];
}

/** Whether the task's successor goes to another node, and needs a plugin's volume there, which may be attached to one node at a time. */
function mustFreeVolume(task: Task, context: ClusterContext): boolean {
  if (!volumeUses(task).some(({ driver }) => driver !== "" && driver !== "local")) return false;
  const node = context.node(task.nodeId);
  return !node || !acceptsTasks(node) || !nodeMatches(parseConstraints(context.constraints ?? []), node);
}
