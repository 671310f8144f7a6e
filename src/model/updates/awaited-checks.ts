/** Says what the route checks of a service's tasks mean for its update, and for those who wait. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { resultOf, specVersionOf } from "../ingress/check-history.js";
import { answersWrongly, checkResults, FORBIDDEN, fails, isInRotation, passes } from "../ingress/check-results.js";
import { isSilentAt, silentAwaitedPorts } from "../ports/awaited-ports.js";
import { portNoteOf } from "../status/task-facts.js";
import { isRunningWanted } from "../task-states.js";

/**
 * Returns the checks that keep a task from replacing another one.
 * @param isOnTrial whether it has the version of an update in progress, so that a failure counts also after a pass
 */
export function awaitedChecks(task: Task, isOnTrial: boolean): readonly CheckResult[] {
  return checkResults(task).filter((one) => one.isRequired && !passes(one) && (isOnTrial || !one.hasPassed));
}

/** Returns a check that a task must pass to count as started: another task has, or a label names a new path. */
export function startingCheck(task: Task): CheckResult | undefined {
  return checkResults(task).find((one) => !one.hasPassed && (one.isRequired || (one.isCustom && one.goodStatus === 0)));
}

/** Whether a task counts among the running replicas of its service. */
export function countsAsRunning(task: Task): boolean {
  return task.status?.state === TaskState.RUNNING && startingCheck(task) === undefined;
}

/**
 * Whether a task of the newest version may be migrating its data: it runs, and its check has had nothing but 502, 503,
 * 504 or silence. So may one that has to listen on a published port, and listens nowhere yet.
 */
export function mayBeMigrating(tasks: readonly Task[]): boolean {
  return startingChecks(tasks).length > 0 || hasSilentStart(tasks);
}

/**
 * Whether such a task has a check that no older task passes. Bringing the old version back would start it on data that
 * is half converted, so nothing may do that unasked.
 */
export function mayRunSchemaMigration(tasks: readonly Task[]): boolean {
  const newest = newestVersion(tasks);
  const older = tasks.filter((task) => specVersionOf(task) < newest);
  if (hasSilentStart(tasks) && !older.some(isRunningWanted)) return true;
  return startingChecks(tasks).some(
    (check) => !older.flatMap((task) => resultOf(check, checkResults(task)) ?? []).some(passes),
  );
}

/** Whether a task that gets a route's requests has begun to answer 403. Its owner may have locked the site. */
export function mayBeLocked(tasks: readonly Task[]): boolean {
  const results = tasks.flatMap(checkResults);
  const ofRoute = ({ route }: CheckResult): CheckResult[] => results.filter((one) => one.route === route);
  return results.some((one) => fails(one) && one.status === FORBIDDEN && isInRotation(one, ofRoute(one)));
}

function startingChecks(tasks: readonly Task[]): readonly CheckResult[] {
  const newest = newestVersion(tasks);
  return tasks
    .filter((task) => specVersionOf(task) === newest)
    .flatMap((task) =>
      checkResults(task).filter((one) => !one.hasPassed && !answersWrongly(one) && !listensElsewhere(task, one)),
    );
}

function hasSilentStart(tasks: readonly Task[]): boolean {
  const newest = newestVersion(tasks);
  return tasks.some(
    (task) => specVersionOf(task) === newest && silentAwaitedPorts(task).length > 0 && !listensOnTcp(task),
  );
}

function listensOnTcp(task: Task): boolean {
  const { listening = [], loopback = [] } = portNoteOf(task) ?? {};
  return [...listening, ...loopback].some((one) => one.endsWith("/tcp"));
}

/** A program that has opened other ports instead of the checked one has started, with a wrong setting. */
function listensElsewhere(task: Task, { port }: CheckResult): boolean {
  return isSilentAt(portNoteOf(task), port) && listensOnTcp(task);
}

function newestVersion(tasks: readonly Task[]): number {
  return tasks.reduce((most, task) => Math.max(most, specVersionOf(task)), 0);
}

/** These complete "the previous version's …". */
export const COMPLETED_TASK = "task has completed, and would run again";
export const NO_PASSING_TASK = "tasks no longer answer, and the new version may be migrating its data";
export const LOCKED_TASK = "tasks would open a site that the new version has locked with 403";
