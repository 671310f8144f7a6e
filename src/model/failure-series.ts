/**
 * A series of failures is what a slot has in a crash loop. Each replacement names the first failure in a label, so that it is still known when that
 * task has left the history. A breakdown is the failure of a task that had lasted, and was in no series. Replacements
 * carry the times of those too. This module is pure.
 */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../api/time.js";
import { BREAKDOWNS_LABEL, FIRST_FAILURE_LABEL } from "./labels/task-label.js";
import { DEFAULT_RESTART } from "./policy-defaults.js";
import { endedFromOutside } from "./status/task-facts.js";
import { changedMs, createdMs, hasEnded, stateOf } from "./task-states.js";

export interface FirstFailure {
  readonly taskId: string;
  readonly nodeId: string;
  readonly timeMs: number;
}

/** A task ends the series when it lasts twice as long as the one before it, within these bounds. */
const MIN_RECOVERY_MS = 60_000;
const MAX_RECOVERY_MS = 600_000;
const MAX_BREAKDOWNS = 4;

/** Unlike {@link hasCrashed}, this leaves out programs that exit with status 0 in order to be started again. */
export function hasFailedByItself(task: Task): boolean {
  return stateOf(task) === TaskState.FAILED && !endedFromOutside(task);
}

/** Whether a task that has ended got beyond its start. */
export function hasLasted(task: Task): boolean {
  return lifetimeMs(task, changedMs(task)) >= MIN_RECOVERY_MS;
}

/** Returns the times of the breakdowns that a task knows of. Its label has only those before it, so it may add its own. */
export function breakdownsOf(task: Task): readonly number[] {
  const isOwn = hasFailedByItself(task) && lifetimeMs(task, changedMs(task)) >= MAX_RECOVERY_MS;
  return isOwn ? [...notedBreakdowns(task), changedMs(task)] : notedBreakdowns(task);
}

function notedBreakdowns({ annotations }: Task): readonly number[] {
  return annotations?.labels[BREAKDOWNS_LABEL]?.split(" ").map(Date.parse).filter(Number.isFinite) ?? [];
}

/** Whether a task's program has failed, or has ended although it should go on running. */
export function hasCrashed(task: Task): boolean {
  if (stateOf(task) !== TaskState.COMPLETE) return hasFailedByItself(task);
  return !task.jobIteration && (task.spec?.restart?.condition ?? Restart.ANY) === Restart.ANY;
}

/** Reads a task's label, whether or not that series has ended since. */
export function namedFailure({ annotations }: Task): FirstFailure | undefined {
  const [time = "", taskId, nodeId] = annotations?.labels[FIRST_FAILURE_LABEL]?.split(" ") ?? [];
  const timeMs = Date.parse(time);
  return taskId && nodeId && !Number.isNaN(timeMs) ? { taskId, nodeId, timeMs } : undefined;
}

/**
 * Returns the earlier failure that began the series that a task is in; undefined if there is none, or the task has lasted long enough to end it.
 * @param others include the tasks of its slot
 */
export function earlierFailure(task: Task, others: readonly Task[], nowMs: number): FirstFailure | undefined {
  const first = namedFailure(task);
  if (!first) return undefined;
  const before = others
    .filter((one) => one.slot === task.slot && (task.slot > 0 || one.nodeId === task.nodeId))
    .filter((one) => hasEnded(one) && createdMs(one) < createdMs(task))
    .sort((a, b) => createdMs(b) - createdMs(a))[0];
  const twiceMs = before ? 2 * lifetimeMs(before, nowMs) : 0;
  return lifetimeMs(task, nowMs) < Math.min(Math.max(twiceMs, MIN_RECOVERY_MS), MAX_RECOVERY_MS) ? first : undefined;
}

/** Returns the labels for the replacement of a task that has ended. One that was ended from outside begins no series, and ends none. */
export function seriesLabels(ended: Task, others: readonly Task[], nowMs: number): Readonly<Record<string, string>> {
  const own = hasCrashed(ended) || (stateOf(ended) === TaskState.REJECTED && !endedFromOutside(ended));
  const earlier = earlierFailure(ended, others, nowMs);
  const first = earlier ?? (own ? { taskId: ended.id, nodeId: ended.nodeId, timeMs: changedMs(ended) } : undefined);
  const isBreakdown = !earlier && !ended.jobIteration && hasFailedByItself(ended) && hasLasted(ended);
  const breakdowns = [...notedBreakdowns(ended), ...(isBreakdown ? [changedMs(ended)] : [])].slice(-MAX_BREAKDOWNS);
  const text = (timeMs: number) => new Date(timeMs).toISOString();
  return {
    ...(first && { [FIRST_FAILURE_LABEL]: `${text(first.timeMs)} ${first.taskId} ${first.nodeId}` }),
    ...(breakdowns.length > 0 && { [BREAKDOWNS_LABEL]: breakdowns.map(text).join(" ") }),
  };
}

/** A task is created before its restart delay, which does not count. */
function lifetimeMs(task: Task, nowMs: number): number {
  const delayMs = durationMs(task.spec?.restart?.delay, durationMs(DEFAULT_RESTART.delay, 0));
  return (hasEnded(task) ? changedMs(task) : nowMs) - createdMs(task) - delayMs;
}
