/** Explains tasks that run without getting traffic: unhealthy ones, and standbys without a primary. This module is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { readinessOf, runsWithTraffic } from "../../model/readiness.js";
import { readUnhealthy } from "../../model/sentences.js";
import { isWanted } from "../../model/task-states.js";
import { serviceName } from "../objects.js";
import { withCallees } from "./callees.js";
import { type Cause, isDown, notedMs, type ServiceCase, taskError } from "./facts.js";
import type { Problem } from "./problem.js";
import type { Slot } from "./slots.js";
import { hostOf, serviceSubject, shownTaskName, tsctl } from "./wording.js";

/** For this long a service without a primary is taken to be choosing one. */
const ELECTION_GRACE_MS = 10_000;

export function takesTraffic({ state, tasks }: Slot): boolean {
  return state === "running" && tasks.some((task) => isWanted(task) && runsWithTraffic(task));
}

export function unhealthyCause(serviceCase: ServiceCase, task: Task): Cause {
  const { snapshot } = serviceCase;
  const { text, output } = taskError(snapshot, task);
  const cause = {
    text: `${placed(serviceCase, task)} gets no traffic while its health check fails: ${readUnhealthy(text) ?? text}`,
    output,
    command: tsctl("task logs --tail 50", task.id),
  };
  return withCallees(serviceCase, cause, undefined);
}

/** Finds a service that has standbys, and no task that gets its traffic. */
export function primaryProblems(serviceCase: ServiceCase, slots: readonly Slot[], summary: string): readonly Problem[] {
  const { snapshot, service, nowMs } = serviceCase;
  const tasks = slots.flatMap((slot) => slot.tasks);
  const running = tasks.filter((task) => snapshot.nodes.has(task.nodeId) && !isDown(snapshot.nodes.get(task.nodeId)));
  const standbys = running.filter((task) => readinessOf(task) === "standby");
  if (standbys.length === 0 || running.some(runsWithTraffic)) return [];
  // A task that keeps crashing must not begin the wait again and again.
  const steady = slots.flatMap((slot) => (slot.symptom?.kind === "failing" ? [] : slot.tasks));
  const sinceMs = Math.max(...[...standbys, ...steady].map(notedMs));
  if (nowMs - sinceMs < ELECTION_GRACE_MS) return [];
  const faulty = standbys.find((task) => task.status?.err);
  const name = serviceName(service);
  const error = faulty && taskError(snapshot, faulty);
  return [
    {
      kind: "no-primary",
      key: `service/${service.id}/primary`,
      severity: "error",
      subject: serviceSubject(service),
      summary: `${summary}, but none is the primary`,
      cause: faulty
        ? `no task gets its traffic: in ${placed(serviceCase, faulty)}, ${error?.text}`
        : "no task gets its traffic, because no running one passes its primary check",
      output: error?.output,
      command: tsctl(faulty ? "service inspect --pretty" : "service logs --tail 50", name),
      sinceMs,
    },
  ];
}

function placed({ snapshot }: ServiceCase, task: Task): string {
  return `${shownTaskName(snapshot, task)} on ${hostOf(snapshot, task.nodeId)}`;
}
