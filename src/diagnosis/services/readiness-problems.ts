/** Explains running tasks that get no traffic: unhealthy ones, and standbys without a primary. This module is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RESIGN_MS } from "../../model/readiness/primary-claims.js";
import { isSuperseded, readinessOf, runsWithTraffic } from "../../model/readiness/readiness.js";
import { hasSinglePrimary } from "../../model/readiness/readiness-checks.js";
import { isWanted } from "../../model/task-states.js";
import { serviceName } from "../../operations/objects.js";
import { type Cause, isDown, notedMs, type ServiceCase, taskError } from "../facts.js";
import { serviceLogs } from "../next-step.js";
import { type Problem, problemAbout } from "../problem.js";
import { placedTaskName, serviceSubject, tsctl } from "../wording.js";
import { withCallees } from "./called-services.js";
import type { Slot } from "./slots.js";

/** For this long a service without a primary is taken to be choosing one. */
const ELECTION_GRACE_MS = 10_000;

export function takesTraffic({ state, tasks }: Slot): boolean {
  return state === "running" && tasks.some((task) => isWanted(task) && runsWithTraffic(task));
}

export function unhealthyCause(serviceCase: ServiceCase, task: Task): Cause {
  const { snapshot } = serviceCase;
  const { kind, text, detail, output } = taskError(snapshot, task);
  const effect = runsWithTraffic(task)
    ? "keeps running and gets traffic, as under Compose, but"
    : "gets no traffic while";
  const reason = kind === "unhealthy" ? detail : text;
  const cause = {
    text: `${placedTaskName(snapshot, task)} ${effect} its health check fails${reason ? `: ${reason}` : ""}`,
    output,
    command: tsctl("service logs --tail 50", task.id),
  };
  return withCallees(serviceCase, cause, undefined);
}

/** Finds a service that has standbys, and no task that gets its traffic; or two primaries instead of a single one. */
export function primaryProblem(serviceCase: ServiceCase, slots: readonly Slot[], summary: string): Problem | undefined {
  const { snapshot, service, nowMs } = serviceCase;
  const tasks = slots.flatMap((slot) => slot.tasks);
  const running = tasks.filter((task) => snapshot.nodes.has(task.nodeId) && !isDown(snapshot.nodes.get(task.nodeId)));
  const standbys = running.filter((task) => readinessOf(task) === "standby");
  if (standbys.length === 0 || running.some(runsWithTraffic)) return twoPrimaries(serviceCase, running, summary);
  // A task that keeps crashing must not begin the wait again and again.
  const steady = slots.flatMap((slot) => (slot.symptom?.kind === "failing" ? [] : slot.tasks));
  const sinceMs = Math.max(...[...standbys, ...steady].map(notedMs));
  if (nowMs - sinceMs < ELECTION_GRACE_MS) return undefined;
  const faulty = standbys.find((task) => task.status?.err);
  const name = serviceName(service);
  const superseded = standbys.filter((task) => isWanted(task) && isSuperseded(task));
  const error = faulty && taskError(snapshot, faulty);
  return {
    ...problemAbout("no-primary", serviceSubject(service), "primary"),
    severity: "error",
    summary: `${summary}, but none is the primary`,
    cause: faulty
      ? `no task gets its traffic; in ${placedTaskName(snapshot, faulty)}, ${error?.text}`
      : "no task gets its traffic, because no running task passes its primary check",
    output: error?.output,
    command: faulty ? tsctl("service inspect --pretty", name) : serviceLogs(name),
    sinceMs,
    ...(superseded.length > 0 && lostNewPrimary(serviceCase, superseded)),
  };
}

function lostNewPrimary({ snapshot }: ServiceCase, superseded: readonly Task[]): Partial<Problem> {
  const names = superseded.map((task) => placedTaskName(snapshot, task)).join(" and ");
  return {
    cause:
      `the primary check passes only in ${names}, which another task has replaced as the primary; that newer primary is lost, or has not yet been a standby for ` +
      `${RESIGN_MS / 1000}s; bring the newer primary back if you can; the suggested command promotes the earlier primary instead, which loses the writes that only the newer primary has`,
    output: undefined,
    command: tsctl("task promote", superseded[0]!.id),
  };
}

function twoPrimaries(serviceCase: ServiceCase, running: readonly Task[], summary: string): Problem | undefined {
  const { snapshot, service } = serviceCase;
  const passing = running.filter((task) => isWanted(task) && (isSuperseded(task) || readinessOf(task) === "primary"));
  if (passing.length < 2 || !hasSinglePrimary(service.spec?.task)) return undefined;
  const names = passing.map(
    (task) => placedTaskName(snapshot, task) + (isSuperseded(task) ? " (superseded, no traffic)" : ""),
  );
  return {
    ...problemAbout("two-primaries", serviceSubject(service), "primaries"),
    severity: "warning",
    summary: `${summary}, but ${passing.length} are primaries`,
    cause: `the primary check passes in ${names.join(" and ")}; tswarm does not demote a primary, so use the application's own tools to demote all but one`,
    command: serviceLogs(serviceName(service)),
    sinceMs: Math.max(...passing.map(notedMs)),
  };
}
