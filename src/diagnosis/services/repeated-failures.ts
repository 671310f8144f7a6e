/**
 * Finds a service whose tasks fail again and again, but too seldom for a crash loop. It is one problem, which lasts
 * through the restarts and through the time between them. This module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { humanDuration } from "../../api/time.js";
import { breakdownsOf, hasFailedByItself, hasLasted } from "../../model/failure-series.js";
import { isOutOfMemory } from "../../model/status/task-facts.js";
import { isSameTask } from "../../model/task-meaning.js";
import { serviceName } from "../../operations/objects.js";
import { type Cause, changedMs, type ServiceCase, type ServiceProblem } from "../facts.js";
import { verbOf } from "../next-step.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, shownTaskName, tsctl } from "../wording.js";
import { failureCause } from "./failure-causes.js";
import { hasRuns, isFailure } from "./slots.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Failures that are closer together than this have one cause, such as the restart of a database. */
const TOGETHER_MS = 2 * MINUTE_MS;
/** Failures that are further apart than this have nothing to do with each other. */
const WINDOW_MS = 48 * HOUR_MS;
/** The problem ends after twice the longest time between two failures, but not sooner than this nor after the window. */
const MIN_QUIET_MS = HOUR_MS;
/** A replica that takes longer than this to come back has a problem of its own. */
const RESTART_MS = 5 * MINUTE_MS;

/** Adds the problem to those of a service's slots. It takes the place of the failure that has just happened. */
export function withRepeatedFailures(
  serviceCase: ServiceCase,
  ofSlots: readonly ServiceProblem[],
  { summary, isComplete }: { readonly summary: string; readonly isComplete: boolean },
): readonly ServiceProblem[] {
  const { snapshot, service, nowMs } = serviceCase;
  const tasks = tasksOfRevision(serviceCase);
  const times = lastingSeries(tasks.flatMap(breakdownsOf), nowMs);
  const [lastMs] = times;
  if (lastMs === undefined) return ofSlots;
  const failedTaskOf = ({ problem }: ServiceProblem) => {
    const task = snapshot.tasks.get(problem.taskId ?? "");
    return task && isFailure(task) ? task : undefined;
  };
  const isRestart = (one: ServiceProblem) =>
    one.problem.kind === "tasks-failing" &&
    !one.blames &&
    (nowMs - lastMs < RESTART_MS || (isComplete && hasLasted(failedTaskOf(one)!)));
  const others = ofSlots.filter((one) => !isRestart(one));
  // A crash loop, or a slot that was given up, says more.
  if (others.some(failedTaskOf)) return ofSlots;
  const isDown = !isComplete && ofSlots.some((one) => isRestart(one) && one.problem.severity === "error");
  const failed = tasks.filter(hasFailedByItself).sort((a, b) => changedMs(b) - changedMs(a));
  // Kills for memory alone have a released kind, which programs look for.
  if (failed.length > 1 && failed.every(isOutOfMemory)) return ofSlots;
  // Prefer a task that ran for a while: those that fail right after it often fail only on its stale files or locks.
  const last = failed.find(hasLasted) ?? failed[0];
  const { text, output, command } = causeOf(serviceCase, last);
  const which = last ? `, most recently ${shownTaskName(snapshot, last)}` : "";
  const problem: Problem = {
    ...problemAbout("repeated-failures", serviceSubject(service), "repeated-failures"),
    // The message about the first of these failures is the one about all.
    formerKey: `service/${service.id}/memory-kills`,
    severity: isDown ? "error" : "warning",
    summary: `its tasks fail again and again${isDown ? `, and ${summary}` : ""}`,
    cause: `${text}; tasks have failed at least ${times.length} times${which}, ${humanDuration(nowMs - lastMs)} ago`,
    output,
    command,
    sinceMs: times.at(-1),
    pastTaskId: last?.id,
  };
  return [...others, { problem }];
}

function tasksOfRevision({ snapshot, service }: ServiceCase): readonly Task[] {
  const tasks = snapshot.tasksByService.get(service.id) ?? [];
  if (hasRuns(service) || !tasks.some((task) => breakdownsOf(task).length > 0)) return [];
  return tasks.filter((task) => isSameTask(task.spec, service.spec?.task));
}

/** @returns the times of the separate failures, the newest first; none unless they are repeated and have not ended */
function lastingSeries(breakdowns: readonly number[], nowMs: number): readonly number[] {
  const times: number[] = [];
  let quietMs = MIN_QUIET_MS;
  for (const timeMs of [...breakdowns].sort((a, b) => b - a)) {
    const laterMs = times.at(-1);
    if (laterMs !== undefined) {
      if (laterMs - timeMs > WINDOW_MS) break;
      if (laterMs - timeMs < TOGETHER_MS) continue;
      quietMs = Math.max(quietMs, 2 * (laterMs - timeMs));
    }
    times.push(timeMs);
  }
  return times.length > 1 && nowMs - times[0]! < Math.min(quietMs, WINDOW_MS) ? times : [];
}

function causeOf(serviceCase: ServiceCase, failed: Task | undefined): Cause {
  const name = serviceName(serviceCase.service);
  if (!failed) {
    const command = tsctl("events --since 48h --until 0s --filter", `service=${name}`);
    return { text: "the failed tasks are no longer in the task history", command };
  }
  const cause = failureCause(serviceCase, failed);
  // The service's log ends with the lines of the task that runs now.
  return verbOf(cause.command) === "logs" ? { ...cause, command: tsctl("service logs --tail 50", failed.id) } : cause;
}
