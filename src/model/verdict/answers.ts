/** The judge's rules for tasks that run, and do not pass a check. Such a task never fails by itself. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { baselineOf } from "../ingress/baseline.js";
import { answersWrongly, hasAnswer, passes } from "../ingress/check-results.js";
import { illnessOf } from "../readiness/readiness.js";
import { whenUnhealthy } from "../readiness/readiness-checks.js";
import { hasEnded } from "../task-states.js";
import { startingCheck } from "../updates/awaited-checks.js";
import { isUpdating } from "../updates/last-converged.js";
import { progressDeadlineMs } from "../updates/progress-deadline.js";
import type { RouteFacts, TaskAnswer, VersionFacts } from "./facts.js";
import { LIMITS } from "./limits.js";
import type { Fault } from "./verdict.js";

/** An answer that keeps a release from succeeding. */
interface BadAnswer extends TaskAnswer {
  readonly wasBroken: boolean;
}

/** Whether a task is left running although it is unhealthy. Nothing tells a slow start from a broken check. */
export function staysUnhealthy(task: Task): boolean {
  const shallRun = task.desiredState === TaskState.RUNNING && !hasEnded(task);
  return shallRun && illnessOf(task) !== undefined && whenUnhealthy(task) === "report";
}

export function healthFaults({ tasks, release }: VersionFacts): readonly Fault[] {
  const task = tasks?.needsHealth ? tasks.current.find(staysUnhealthy) : undefined;
  if (!task) return [];
  const cause = { kind: "unhealthy", taskId: task.id } as const;
  return [{ cause, key: task.id, limitMs: LIMITS.unhealthyMs, isExcused: release?.excuses.illness }];
}

/** Outside of an update, no updater limits the wait for a task that has yet to pass its route check. */
export function checkFaults({ service, tasks }: VersionFacts): readonly Fault[] {
  const task = isUpdating(service) ? undefined : tasks?.current.find(startingCheck);
  if (!task) return [];
  const cause = { kind: "check", taskId: task.id, check: startingCheck(task)! } as const;
  return [{ cause, key: task.id, limitMs: progressDeadlineMs(service) }];
}

/** Compares each route with what it answered before the release's first write. */
export function routeFaults(facts: VersionFacts): readonly Fault[] {
  const { service, routes, release } = facts;
  if (!routes) return [];
  return routes.answers.flatMap((ofRoute): Fault[] => {
    const bad = badAnswer(service.spec?.annotations?.name ?? "", ofRoute, routes);
    if (!bad) return [];
    const { task, result, wasBroken } = bad;
    return [
      {
        cause: { kind: "route", taskId: task.id, check: result, wasBroken },
        key: `${result.route} ${answersWrongly(result)}`,
        limitMs: routeLimitMs(facts, bad, ofRoute),
        isExcused: release?.excuses.answers,
        isUnconfirmed: !routes.isFresh,
      },
    ];
  });
}

function badAnswer(service: string, ofRoute: readonly TaskAnswer[], routes: RouteFacts): BadAnswer | undefined {
  // An old task may fail on what the release has changed already, and is about to be replaced.
  const answers = ofRoute.filter(({ task }) => routes.upToDate.has(task.id));
  const failing = answers.filter(({ result }) => !passes(result));
  const worst = failing.find(({ result }) => answersWrongly(result)) ?? failing[0];
  if (!worst) return undefined;
  const { result } = worst;
  const before = baselineOf(routes.baseline, service, result);
  if (before?.works) {
    const isAsBefore = failing.length < answers.length && failing.length <= before.failingTasks;
    return isAsBefore && failing.every((one) => one.result.hasPassed) ? undefined : { ...worst, wasBroken: false };
  }
  if (!routes.hasNewTasks) return undefined;
  if (result.isRequired && !result.hasPassed) return { ...worst, wasBroken: false };
  if (before?.goodStatus || result.goodStatus) return { ...worst, wasBroken: before !== undefined };
  // The route has never worked. Its version stays after a server error, since it may wait for its installation.
  const error = failing.find((one) => one.result.status >= 500 && !one.result.isCustom);
  if (error) return { ...error, wasBroken: true };
  const silent = failing.find((one) => !hasAnswer(one.result));
  return silent && { ...silent, wasBroken: before !== undefined };
}

function routeLimitMs({ service, release }: VersionFacts, bad: BadAnswer, ofRoute: readonly TaskAnswer[]): number {
  const deadlineMs = progressDeadlineMs(service);
  if (!answersWrongly(bad.result) || release?.restartsDatabase) return deadlineMs;
  // The proxy gives such a task no visitor, and no other task is left to serve them.
  const holdsVisitors = bad.result.isRequired && ofRoute.every(({ result }) => !result.hasPassed);
  return Math.min(holdsVisitors ? LIMITS.wrongAnswerInHoldMs : LIMITS.wrongAnswerMs, deadlineMs);
}
