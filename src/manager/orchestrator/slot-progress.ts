/** Determines how far one slot is in an update. The functions are pure: the result follows from the slot's tasks and their marks. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { pausesOnPreStop } from "../../model/hooks/early-pre-stop.js";
import { checkResults, fails } from "../../model/ingress/check-results.js";
import { readinessOf } from "../../model/readiness/readiness.js";
import { hasSucceeded } from "../../model/stacks/runs-once.js";
import { type CrashTolerance, judgeEnd } from "../../model/verdict/crashes.js";
import { awaitedSibling } from "../../model/volumes/surplus-replicas.js";
import { hasEnded, isWanted, stateOf } from "../task-rules/task-life.js";
import { isAnswering, isAvailable, isUp } from "./node-condition.js";
import { mayRestart, wasInterrupted } from "./restart.js";
import {
  type ClusterContext,
  changedMs,
  createdMs,
  currentTask,
  newestTask,
  type Slot,
  upSinceMs,
  wantedTasks,
  wasPlaced,
} from "./slot.js";
import { hasFailedIn, isExcusedIn, isMadeBy, isMadeByUpdate, isOnTrialIn, isResuming } from "./task-marks.js";
import type { UpdateSettings } from "./update-settings.js";

export interface SlotProgress {
  readonly phase: /** The slot matches the specification, and not because of this update. */
    | "current"
    /** The slot's task is to be replaced. */
    | "old"
    /** This update has replaced the slot's task, but the slot still counts against its parallelism. */
    | "under way"
    /** This update has replaced the slot's task, or has tried to. */
    | "done";
  /** Whether an old slot has a task that runs. */
  readonly isRunning: boolean;
  /** Whether that task passes its primary check. */
  readonly isPrimary?: boolean;
  /** Whether it fails a route check. */
  readonly failsCheck?: boolean;
  /** Whether an earlier attempt or an excused crash has left the slot with this version, which has yet to show that it works. */
  readonly isOnTrial?: boolean;
  /** The task that was to replace the slot's old one and failed. */
  readonly failedTaskId: string | undefined;
  /** The task that the update waits for. */
  readonly awaited: Task | undefined;
  /** Until when the update's delay keeps the slot under way. */
  readonly busyUntilMs: number | undefined;
  /** When the slot's new task came up or failed. The update is monitored for a while after that before it is completed. */
  readonly watchedFromMs: number | undefined;
  /** When the slot last made progress in the update. */
  readonly progressMs: number;
}

export interface ProgressRules {
  readonly service?: Service;
  isClean(task: Task): boolean;
  /** The update that is in progress, or else the last one. */
  readonly lastUpdate: string | undefined;
  /** The update that is in progress, if there is one. */
  readonly update?: string | undefined;
  readonly settings: UpdateSettings;
  /** Which crashes the update survives. Without it, those that its settings allow. */
  crashTolerance?(): CrashTolerance;
}

const CURRENT: SlotProgress = {
  phase: "current",
  isRunning: false,
  failedTaskId: undefined,
  awaited: undefined,
  busyUntilMs: undefined,
  watchedFromMs: undefined,
  progressMs: 0,
};
const OLD_IDLE: SlotProgress = { ...CURRENT, phase: "old" };
const OLD_RUNNING: SlotProgress = { ...CURRENT, phase: "old", isRunning: true };
const OLD_FAILING: SlotProgress = { ...OLD_RUNNING, failsCheck: true };
const OLD_PRIMARY: SlotProgress = { ...OLD_RUNNING, isPrimary: true };

export function progressOf(slot: Slot, rules: ProgressRules, context: ClusterContext): SlotProgress {
  const { lastUpdate } = rules;
  const made = lastUpdate && slot.tasks.findLast((task) => isMadeBy(task, lastUpdate));
  const isOnTrial = rules.update !== undefined && slot.tasks.some((task) => isOnTrialIn(task, rules.update));
  const progress = made
    ? progressOfUpdated(slot, made, lastUpdate, rules, context)
    : (isOnTrial ? progressOfInherited : progressOfOther)(slot, rules, context);
  if (!isOnTrial) return progress;
  const { watchedFromMs, failedTaskId, busyUntilMs = 0 } = progress;
  if (watchedFromMs === undefined || failedTaskId !== undefined) return { ...progress, isOnTrial };
  const provenMs = watchedFromMs + rules.settings.monitorMs;
  return settled({ ...progress, isOnTrial, busyUntilMs: Math.max(busyUntilMs, provenMs) }, context);
}

/**
 * Whether the update has taken nothing from a slot that waits: it has never had a node, or another replica has the
 * volume that takes only one.
 */
export function isSpare(slot: Slot, { awaited }: SlotProgress, historyLimit: number): boolean {
  const siblingId = awaited && awaitedSibling(awaited);
  if (siblingId !== undefined && slot.tasks.every(({ id }) => id !== siblingId)) return true;
  // Without a history, a slot that the update has emptied looks the same.
  const hasHistory = historyLimit < 0 || historyLimit > 1;
  return hasHistory && Boolean(awaited?.status?.err) && !wasPlaced(slot);
}

/** The task of an earlier attempt may go on. Its failure does not count, because the cause may be gone by now. */
function progressOfInherited(slot: Slot, rules: ProgressRules, context: ClusterContext): SlotProgress {
  const task = currentTask(slot);
  if (task && !rules.isClean(task)) return progressOfOther(slot, rules, context);
  const last = task ?? newestTask(slot)!;
  if (hasSucceeded(last) && rules.isClean(last)) return settled({ progressMs: changedMs(last) }, context);
  if (!task || hasEnded(task) || !isOnTrialIn(task, rules.update)) return OLD_IDLE;
  const changed = changedMs(task);
  if (isAvailable(task, context)) return settled({ watchedFromMs: changed, progressMs: changed }, context);
  const waitsForRestart = task.desiredState === TaskState.READY && !isMadeByUpdate(task);
  return waitsForRestart ? OLD_IDLE : { ...CURRENT, phase: "under way", awaited: task };
}

function progressOfOther(slot: Slot, rules: ProgressRules, context: ClusterContext): SlotProgress {
  const task = currentTask(slot) ?? newestTask(slot);
  if (!task) return CURRENT;
  if (rules.isClean(task)) {
    // An earlier attempt has left the task. If it did not hold this update up, each attempt would cost another slot.
    const isAwaited = rules.update !== undefined && isWanted(task) && isSilent(task, context);
    if (isAwaited && isMadeByUpdate(task)) return { ...CURRENT, phase: "under way", awaited: task };
    return isRetriedBesideOld(slot, task, rules, context) ? OLD_RUNNING : CURRENT;
  }
  if (rules.update !== undefined && rules.service && isResuming(task, rules.service)) {
    return { ...CURRENT, phase: "under way", awaited: task, progressMs: createdMs(task) };
  }
  if (slot.tasks.length === 1) return isWanted(task) && isAvailable(task, context) ? serving([task]) : OLD_IDLE;
  const up = slot.tasks.filter((one) => isWanted(one) && isAvailable(one, context));
  // The old task still runs and matches the specification, as it does after a rollback.
  if (up.some((one) => rules.isClean(one))) return CURRENT;
  return up.length > 0 ? serving(up) : OLD_IDLE;
}

function serving(tasks: readonly Task[]): SlotProgress {
  if (tasks.some((task) => readinessOf(task) === "primary")) return OLD_PRIMARY;
  return tasks.every((task) => checkResults(task).some(fails)) ? OLD_FAILING : OLD_RUNNING;
}

/**
 * Whether an old task still serves because its replacement keeps failing. The next change of the service tries such a slot anew, so that the
 * failure counts in its update; an update that has gone on despite the failure is not begun again.
 */
function isRetriedBesideOld(slot: Slot, task: Task, rules: ProgressRules, context: ClusterContext): boolean {
  if (slot.tasks.length === 1) return false;
  if (!isSilent(task, context) && (isMadeByUpdate(task) || isUp(task, context))) return false;
  if (rules.update === undefined && rules.lastUpdate !== undefined) return false;
  const up = slot.tasks.filter((one) => isWanted(one) && isAvailable(one, context));
  return up.length > 0 && !up.some((one) => rules.isClean(one));
}

function isSilent(task: Task, context: ClusterContext): boolean {
  return !isAnswering(task, context) && isUp(task, context);
}

function progressOfUpdated(
  slot: Slot,
  made: Task,
  update: string,
  rules: ProgressRules,
  context: ClusterContext,
): SlotProgress {
  const { delayMs } = rules.settings;
  const end = meaningOfEnd(slot, made, rules);
  const failed = slot.tasks.find((task) => hasFailedIn(task, update)) ?? (end === "failed" ? made : undefined);
  if (failed) {
    const atMs = changedMs(failed);
    return settled(
      { failedTaskId: failed.id, watchedFromMs: atMs, busyUntilMs: atMs + delayMs, progressMs: atMs },
      context,
    );
  }
  const isExcused = end === "excused" || isExcusedIn(made, update);
  if (isExcused && rules.update !== undefined) return progressOfExcused(slot, made, rules, context);
  const changed = changedMs(made);
  if (stateOf(made) === TaskState.RUNNING && isWanted(made) && isAnswering(made, context)) {
    // With start-first, the old task may yet fail to hand over.
    if (pausesOnPreStop(made.serviceAnnotations) && wantedTasks(slot)[0] !== made) {
      return { ...CURRENT, phase: "under way", awaited: made, progressMs: changed };
    }
    return settled({ watchedFromMs: changed, busyUntilMs: changed + delayMs, progressMs: changed }, context);
  }
  const current = currentTask(slot);
  // The task was taken away before the old one had stopped, so the slot's turn comes again.
  if (current && !rules.isClean(current)) return progressOfOther(slot, rules, context);
  // Its replacement will be the update's task.
  if (isWanted(made) && wasInterrupted(made) && mayRestart(slot, made)) {
    return { ...CURRENT, phase: "under way", progressMs: changed };
  }
  // The task ended without counting as failed, because it was up for longer than it is monitored. The tasks after it are restarts.
  if (hasEnded(made)) return settled({ busyUntilMs: changed + delayMs, progressMs: changed }, context);
  const isReplaced = !isWanted(made) || (stateOf(made) === TaskState.RUNNING && !isUp(made, context));
  const awaited = isReplaced ? slot.tasks.findLast((task) => isWanted(task) && rules.isClean(task)) : made;
  const progressMs = createdMs(made);
  if (!awaited || isAvailable(awaited, context)) return settled({ progressMs }, context);
  return { ...CURRENT, phase: "under way", awaited, progressMs };
}

/** After an excused crash, no further slot is replaced until a later task has outlasted the monitor time. */
function progressOfExcused(slot: Slot, made: Task, rules: ProgressRules, context: ClusterContext): SlotProgress {
  const { monitorMs, delayMs } = rules.settings;
  const task = slot.tasks.findLast((one) => isWanted(one) && rules.isClean(one)) ?? made;
  const waiting = { isOnTrial: true, progressMs: changedMs(made) };
  if (!isAvailable(task, context)) return { ...CURRENT, ...waiting, phase: "under way", awaited: task };
  const upMs = changedMs(task);
  const busyUntilMs = upMs + Math.max(monitorMs, delayMs);
  const progressMs = context.nowMs < busyUntilMs ? waiting.progressMs : upMs;
  return settled({ ...waiting, progressMs, watchedFromMs: upMs, busyUntilMs }, context);
}

/** Asks the judge about a task that has ended by itself, if the update has created it or has excused its predecessor. */
export function meaningOfEnd(slot: Slot, task: Task, rules: ProgressRules): ReturnType<typeof judgeEnd> {
  const { lastUpdate, settings } = rules;
  if (lastUpdate === undefined || !hasEnded(task) || !isWanted(task)) return undefined;
  const isRetry = slot.tasks.some((one) => isExcusedIn(one, lastUpdate)) && rules.isClean(task);
  if (!(isMadeBy(task, lastUpdate) || isRetry) || wasInterrupted(task) || hasSucceeded(task)) return undefined;
  const upMs = upSinceMs(slot, task);
  const isEarly = upMs === undefined || changedMs(task) - upMs <= settings.monitorMs;
  return judgeEnd(
    { task, isEarly, isRestarted: mayRestart(slot, task, rules.service) },
    rules.crashTolerance?.() ?? "configured",
  );
}

function settled(facts: Partial<SlotProgress>, { nowMs }: ClusterContext): SlotProgress {
  const isBusy = facts.busyUntilMs !== undefined && facts.busyUntilMs > nowMs;
  return { ...CURRENT, ...facts, phase: isBusy ? "under way" : "done" };
}
