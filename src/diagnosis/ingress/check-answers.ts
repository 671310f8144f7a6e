/** Reads the results of the route checks of a service's tasks, and whether each task gets requests. It is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { answerText, checkResults, isInRotation, looksLikeStart, passes } from "../../model/ingress/check-results.js";
import { hostlessCheck, isHostless } from "../../model/ingress/hostless-checks.js";
import { runsWithTraffic } from "../../model/readiness/readiness.js";
import { progressDeadlineMs } from "../../model/updates/progress-deadline.js";
import { LIMITS } from "../../model/verdict/limits.js";
import { nameList } from "../../operations/name-list.js";
import { createdMs } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findingOf, type SourceFinding } from "../explain/explanation.js";
import { changedMs, isDown, type ServiceCase } from "../facts.js";
import { placedTaskName, readable } from "../wording.js";
import { routesOf } from "./routes.js";

export interface TaskResult {
  readonly task: Task;
  readonly result: CheckResult;
}

export interface CheckAnswer extends TaskResult {
  /** Whether any task passes the check of this route. */
  readonly isServed: boolean;
  /** Whether one does, or has. */
  readonly hasWorked: boolean;
  readonly isInRotation: boolean;
}

/** The limit on the different answers that a sentence spells out. */
const MAX_ANSWERS = 3;

/** Leaves out the tasks that get no traffic anyway, and those of nodes that are down. */
export function answersOf(snapshot: ClusterSnapshot, serviceId: string): readonly CheckAnswer[] {
  if (!isRouted(snapshot, serviceId)) return [];
  const all = (snapshot.tasksByService.get(serviceId) ?? [])
    .filter((task) => runsWithTraffic(task) && !isDown(snapshot.nodes.get(task.nodeId)))
    .flatMap((task) => checkResults(task).map((result) => ({ task, result })));
  return [...Map.groupBy(all, ({ result }) => result.route).values()].flatMap((ofRoute) => {
    const serving = ofRoute.map(({ result }) => result).filter(({ hasPassed }) => hasPassed);
    const isServed = serving.some(passes);
    return ofRoute.map(({ task, result }) => ({
      task,
      result,
      isServed,
      hasWorked: serving.length > 0 || result.goodStatus !== 0,
      // Only the proxies leave out a task that has passed once.
      isInRotation: (isHostless(result) && result.hasPassed) || isInRotation(result, serving),
    }));
  });
}

/** Whether the service may have checks: it has a route that may be served, or names a check without one. */
export function isRouted(snapshot: ClusterSnapshot, serviceId: string): boolean {
  if (hostlessCheck(snapshot.services.get(serviceId)?.spec)) return true;
  const { state, byService } = routesOf(snapshot);
  return state !== "off" && byService.has(serviceId);
}

/** Whether a task that has yet to pass is given time. An answer such as 500 gets none while the visitors see it. */
export function mayBeStarting({ service, nowMs }: ServiceCase, { task, result, isServed }: CheckAnswer): boolean {
  const deadlineMs = progressDeadlineMs(service);
  const limitMs = Number.isFinite(deadlineMs) ? deadlineMs : LIMITS.progressMs;
  return !result.hasPassed && nowMs - changedMs(task) < limitMs && (isServed || looksLikeStart(result));
}

/** Names the tasks with their answers: "each of web.1 on h1, web.2 on h2 answers 500 at https://example.com/". */
export function answersText<One extends TaskResult>(
  snapshot: ClusterSnapshot,
  answers: readonly One[],
  noteOf: (answer: One) => string = () => "",
): string {
  return [...Map.groupBy(answers, (one) => readable(snapshot, answerText(one.result)) + noteOf(one))]
    .slice(0, MAX_ANSWERS)
    .map(([text, alike]) => {
      const names = nameList(alike.map(({ task }) => placedTaskName(snapshot, task)));
      return `${alike.length > 1 ? "each of " : ""}${names} ${text}`;
    })
    .join("; ");
}

/** Shows the checks that pass. The others are problems. */
export function checkFindings(snapshot: ClusterSnapshot, serviceId: string, only?: Task): readonly SourceFinding[] {
  const answers = answersOf(snapshot, serviceId);
  const passing = answers.filter((one) => passes(one.result) && (!only || one.task === only));
  // During an update, the old task of a slot has the same name as the new one.
  const byName = Map.groupBy(answers, ({ task }) => placedTaskName(snapshot, task));
  const noteOf = ({ task }: CheckAnswer): string =>
    byName.get(placedTaskName(snapshot, task))!.some((other) => createdMs(other.task) > createdMs(task))
      ? " (the old task)"
      : "";
  return passing.length > 0 ? [findingOf("agent", "route-check", answersText(snapshot, passing, noteOf))] : [];
}
