/**
 * Counts the tasks that end in each slot while a command waits. The count is kept here because a cluster's task history may be shorter than the
 * number of failures that ends a wait.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs, timestampMs } from "../../api/time.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { endedFromOutside, failureKey } from "../../model/status/task-facts.js";
import { hasFailed, isComplete, isJobDone, isRunning } from "../../model/task-states.js";
import { createdMs, taskName } from "../objects.js";
import { type ServiceView, slotKey } from "./view.js";

/** How many failures of one slot with the same error end a wait. One or two may be transient; each further one costs a restart delay. */
const MAX_SAME_FAILURES = 3;
/** How many failures of one slot end a wait even if their errors differ. */
const MAX_FAILURES = 6;

/** The failed attempts of one service. */
export class FailedAttempts {
  /** The last failures of each slot, the oldest first. */
  readonly #bySlot = new Map<string, readonly Task[]>();
  /** The ids of the ended tasks in the last view; undefined before the first. */
  #seen: ReadonlySet<string> | undefined;
  /** The slots in which the last view showed a new failure. */
  #justFailed: ReadonlySet<string> = new Set();
  #hasFailed = false;

  /** Whether any task has failed so far, also one that does not count. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** Records the tasks that have ended since the last view. @returns whether there are any */
  note(view: ServiceView): boolean {
    // The runs of a scheduled job are not started by a change, so their failures must not fail one.
    if (isScheduled(view.service)) return false;
    const ended = view.tasks.filter((task) => view.upToDate.has(task.id) && isFailure(task));
    const seen = this.#seen;
    const fresh = ended.filter((task) => (seen ? !seen.has(task.id) : !isOldFailure(task, view)));
    this.#seen = new Set(ended.map(({ id }) => id));
    this.#justFailed = new Set(fresh.map(slotKey));
    this.#hasFailed ||= ended.length > 0;
    for (const task of fresh.sort((a, b) => createdMs(a) - createdMs(b))) {
      this.#bySlot.set(slotKey(task), [...(this.#bySlot.get(slotKey(task)) ?? []), task].slice(-MAX_FAILURES));
    }
    return fresh.length > 0;
  }

  /** Stops counting the failures that were recorded so far. */
  forgive(): void {
    this.#bySlot.clear();
  }

  /** Looks for a slot that fails again and again. @returns the reason; undefined while every slot may still succeed */
  reason(view: ServiceView): string | undefined {
    if (hasFewAttempts(view)) return undefined;
    for (const [key, failures] of this.#bySlot) {
      const last = failures.at(-1)!;
      const same = failures.filter((task) => failureKey(task) === failureKey(last)).length;
      const isAtLimit = failures.length >= MAX_FAILURES;
      // A slot whose task runs now is not failed, unless it has reached the limit with a failure in this very view.
      if (succeeds(key, view) && !(isAtLimit && this.#justFailed.has(key))) continue;
      if (same >= MAX_SAME_FAILURES) return describe(last, same);
      if (isAtLimit) return describe(last, failures.length);
    }
    return undefined;
  }
}

/** Whether a task has failed, or has ended and is replaced although it should go on running. */
function isFailure(task: Task): boolean {
  const { jobIteration, desiredState, spec } = task;
  if (hasFailed(task)) return !endedFromOutside(task);
  const isRestarted = (spec?.restart?.condition ?? Restart.ANY) === Restart.ANY;
  return isComplete(task) && !jobIteration && desiredState < TaskState.REMOVE && isRestarted;
}

/** Whether a failure is over when the wait begins: it is older than the service's last change, or its slot has recovered. */
function isOldFailure(task: Task, view: ServiceView): boolean {
  return timestampMs(task.meta?.updatedAt) < timestampMs(view.service.meta?.updatedAt) || succeeds(slotKey(task), view);
}

function succeeds(key: string, { tasks, upToDate }: ServiceView): boolean {
  return tasks.some((task) => slotKey(task) === key && upToDate.has(task.id) && (isRunning(task) || isJobDone(task)));
}

/** Whether the cluster gives up soon by itself, or a job says how often it shall be tried. The wait then ends with the last attempt. */
function hasFewAttempts({ service: { spec } }: ServiceView): boolean {
  const { maxAttempts = 0, window } = spec?.task?.restart ?? {};
  return maxAttempts > 0 && durationMs(window, 0) === 0 && (isJob(spec) || maxAttempts < MAX_FAILURES);
}

function describe(task: Task, count: number): string {
  const name = taskName(task);
  const { state, err = "" } = task.status ?? {};
  if (state === TaskState.COMPLETE) {
    return `task ${name} exited ${count} times with status 0; use mode replicated-job for tasks that run to completion`;
  }
  return `task ${name} ${state === TaskState.REJECTED ? "was refused" : "failed"} ${count} times: ${err || "no reason"}`;
}
