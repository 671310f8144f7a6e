/** Determines how far a service has converged to its specification, from one view of its tasks. The module is pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { awaitedStep } from "../../model/hooks/pre-start.js";
import {
  answerText,
  checkResults,
  fails,
  isUnknownPath,
  TOO_MANY_REQUESTS,
} from "../../model/ingress/check-results.js";
import { routeLabel, serviceRouting } from "../../model/ingress/http-routes.js";
import { silentRouteText, waitsForRoute } from "../../model/ingress/silent-routes.js";
import { illnessOf, readinessOf, runsWithTraffic } from "../../model/readiness/readiness.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { conflictNoteOf, engineWarningOf } from "../../model/status/task-facts.js";
import { readUpdate, type UpdateFailure } from "../../model/status/update-report.js";
import { hasEnded, isRunning, isWanted } from "../../model/task-states.js";
import { awaitedChecks, startingCheck } from "../../model/updates/awaited-checks.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { progressDeadlineMs } from "../../model/updates/progress-deadline.js";
import type { Verdict } from "../../model/verdict/verdict.js";
import { isSurplus } from "../../model/volumes/surplus-replicas.js";
import { idleText } from "../jobs/wording.js";
import { createdMs, serviceName } from "../objects.js";
import { assessJob } from "./assess-job.js";
import { type Progress, type ServiceView, type SlotProgress, slotKey, slotReason, stoppingTasks } from "./view.js";

const NOTHING_TO_DO: Progress = {
  slots: [],
  running: 0,
  serving: 0,
  wanted: 0,
  stopping: 0,
  converged: true,
};

export function assess(view: ServiceView): Progress {
  const { service, tasks, upToDate, readyNodes, downNodes, outdatedNodes } = view;
  if (isScheduled(service)) return { ...NOTHING_TO_DO, schedule: idleText(service) };
  if (isStoppedByUser(service.spec)) {
    const stopping = stoppingTasks(view);
    return {
      ...NOTHING_TO_DO,
      stopping,
      converged: stopping === 0 && !tasks.some((task) => isWanted(task) && !hasEnded(task)),
    };
  }
  if (service.spec !== undefined && isJob(service.spec)) return assessJob(view);
  // A global service cannot have a task on a node that is down or was removed.
  const isPossible = ({ slot, nodeId }: Task) => slot > 0 || nodeId === "" || readyNodes.has(nodeId);
  const possible = tasks.filter((task) => isPossible(task) && !(isRunning(task) && downNodes?.has(task.nodeId)));
  // An outdated node cannot replace its task of a global service, which may have changed while the node was down.
  const isLeftBehind = (task: Task): boolean =>
    task.slot === 0 && outdatedNodes?.has(task.nodeId) === true && !upToDate.has(task.id);
  const leftBehind = possible.find((task) => isLeftBehind(task) && isWanted(task));
  const counted = possible.filter((task) => !isLeftBehind(task));
  const silenceOf = (task: Task) => silentRouteText(task, serviceRouting(service.spec)?.target);
  const awaitsRoute = waitsForRoute(service);
  const busy = isUpdating(service);
  const slots = slotsOf(counted, upToDate, (task) => {
    const check = startingCheck(task) ?? (busy ? awaitedChecks(task, true)[0] : undefined);
    const silence = check || awaitsRoute ? silenceOf(task) : undefined;
    if (silence) return { reason: `it ${silence}`, isAdvice: true };
    return check && { reason: `it ${answerText(check)}` };
  });
  const current = counted.filter(({ id, desiredState }) => upToDate.has(id) && desiredState === TaskState.RUNNING);
  const silence = current.map(silenceOf).find(Boolean);
  const conflicts = current.map(conflictNoteOf).find(Boolean);
  const ofEngine = current.map(engineWarningOf).find(Boolean);
  const unhealthy = current.find((task) => readinessOf(task) === "unhealthy");
  const warning = [
    unhealthy && unhealthyText(unhealthy),
    silence && `that ${silence}`,
    conflicts &&
      `that did not get the project's version of ${conflicts}, because the application has changed the copy on the node`,
    ofEngine && `of which Docker warns: ${ofEngine}`,
  ]
    .filter(Boolean)
    .join(", and one ");
  const running = slots.filter(({ state }) => state === TaskState.RUNNING).length;
  const mode = service.spec?.mode;
  const wanted = mode?.$case === "replicated" ? mode.value.replicas : slots.length > 0 ? slots.length : undefined;
  const stopping = stoppingTasks(view);
  const surplus = new Set(counted.filter((task) => upToDate.has(task.id) && isSurplus(task, counted)).map(slotKey))
    .size;
  const warnings = [
    warning && `service ${serviceName(service)} has a task ${warning}`,
    checkWarning(service, current),
    leftBehind &&
      `warning: service ${serviceName(service)} keeps its earlier version on node ${outdatedNodes?.get(leftBehind.nodeId)}, which gets no new tasks until it is upgraded; run "tsctl upgrade"`,
    surplus > 0 && `warning: ${surplusText(serviceName(service), slots.length - surplus, slots.length)}`,
  ].filter(Boolean);
  return {
    slots: withBudgetWait(slots, service),
    running,
    serving: new Set(counted.filter(isRunning).map(slotKey)).size,
    wanted,
    stopping,
    ...(awaitedStep(service) ? { step: awaitedStep(service) } : {}),
    ...(surplus > 0 && { surplus }),
    ...(warnings.length > 0 && !busy && { warning: warnings.join("; ") }),
    converged: !busy && running + surplus === wanted && slots.length === wanted && stopping === 0,
  };
}

export function surplusText(service: string, possible: number, wanted: number): string {
  return `service ${service} runs only ${possible} of ${wanted} replicas, because its volume may be used by only one replica at a time; give each replica its own volume with {{.Task.Slot}} in the name, or run "tsctl service scale ${service}=${possible}"`;
}

function checkWarning(service: Service, tasks: readonly Task[]): string | undefined {
  const results = tasks.flatMap(checkResults);
  const isLimited = ({ status }: CheckResult): boolean => status === TOO_MANY_REQUESTS;
  const result = results.find(fails) ?? results.find(isUnknownPath) ?? results.find(isLimited);
  if (!result) return undefined;
  const label = routeLabel(result.route, "check");
  const advice = fails(result)
    ? `if that is expected, set the label ${label} to another path, or to none`
    : isLimited(result)
      ? `the application's rate limiter blocks the requests that tswarm sends to check the task; exempt 127.0.0.1 from the limit, or set the label ${label} to another path`
      : `this answer counts as a passed route check, but the path in the label ${label} may be misspelled`;
  return `warning: service ${serviceName(service)} has a task that ${answerText(result)}; ${advice}`;
}

function unhealthyText(task: Task): string {
  return `that is unhealthy${runsWithTraffic(task) ? `: ${illnessOf(task)}` : " and gets no traffic"}`;
}

/** Shows what an update waits for at the slot whose turn it is. */
function withBudgetWait(slots: readonly SlotProgress[], service: Service): readonly SlotProgress[] {
  const wait = isUpdating(service) ? readUpdate(service.updateStatus).wait : undefined;
  if (wait?.kind !== "budget") return slots;
  const named = slots.find(({ slot, nodeId }) => wait.member === `${serviceName(service)}.${slot || nodeId}`);
  const why = { reason: wait.text, reasonKind: undefined, isAdvice: true };
  return slots.map((slot) => (slot === named ? { ...slot, ...why } : slot));
}

/** Returns how the cluster has given up the service's update; undefined unless it has. */
export function endedUpdate({ service, rollbackWanted }: ServiceView): UpdateFailure | undefined {
  const status = service.updateStatus;
  const about = { service: serviceName(service), report: status?.message ? readUpdate(status) : undefined };
  if (status?.state === UpdateState.PAUSED) return { kind: "update-paused", ...about };
  if (status?.state === UpdateState.ROLLBACK_PAUSED) return { kind: "rollback-paused", ...about };
  const isUndone = status?.state === UpdateState.ROLLBACK_COMPLETED && !rollbackWanted;
  return isUndone ? { kind: "rolled-back", ...about } : undefined;
}

/** Adds when the wait for a service ends, if nothing changes. */
export function withDeadline(progress: Progress, { deadlineMs }: Verdict, service: Service, nowMs: number): Progress {
  if (deadlineMs !== undefined) return { ...progress, leftMs: roundedLeftMs(deadlineMs - nowMs) };
  const stallMs = progressDeadlineMs(service);
  return isUpdating(service) && Number.isFinite(stallMs) ? { ...progress, progressDeadlineMs: stallMs } : progress;
}

/** Rounds a time up, so that a display has news every few seconds in the last minute, and once a minute before it. */
function roundedLeftMs(leftMs: number): number {
  const stepMs = leftMs > 60_000 ? 60_000 : 5000;
  return Math.max(1, Math.ceil(leftMs / stepMs)) * stepMs;
}

/** @param awaited says why the update waits for a running task, which then counts as starting */
function slotsOf(
  tasks: readonly Task[],
  upToDate: ReadonlySet<string>,
  awaited: (task: Task) => Pick<SlotProgress, "reason" | "isAdvice"> | undefined,
): SlotProgress[] {
  const slots: SlotProgress[] = [];
  for (const [key, inSlot] of Map.groupBy(tasks, slotKey)) {
    const active = inSlot.filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
    if (active.length === 0) continue;
    const current = active
      .filter(({ id }) => upToDate.has(id))
      .sort((a, b) => b.desiredState - a.desiredState || createdMs(b) - createdMs(a))[0];
    const wait = current && awaited(current);
    const [failed] = inSlot
      .filter((task) => task !== current && upToDate.has(task.id) && task.status?.err)
      .sort((a, b) => createdMs(b) - createdMs(a));
    slots.push({
      key,
      slot: active[0]!.slot,
      nodeId: (current ?? active[0]!).nodeId,
      state: wait ? TaskState.STARTING : (current?.status?.state ?? (current ? TaskState.NEW : undefined)),
      ...(wait ?? (current ? slotReason(current, failed) : { reason: "" })),
      ...(current?.status?.runtimeStatus && { hasProcess: true }),
    });
  }
  return slots.sort((a, b) => a.slot - b.slot || (a.key < b.key ? -1 : 1));
}
