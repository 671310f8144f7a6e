/** Finds services whose HTTP requests fail, by the counts of the HTTPS proxy. This module is pure. */
import type { BackendStatus, FailedRequests } from "../../api/generated/tswarm/v1/ingress.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { type Finding, say, wordsOf } from "../../model/findings/finding.js";
import { isLastingOutage } from "../../model/ingress/request-outcomes.js";
import { runsWithTraffic } from "../../model/readiness/readiness.js";
import { ownerName } from "../../model/sidecars.js";
import { nameList } from "../../operations/name-list.js";
import { createdMs, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Cause, changedMs, type ServiceCase, wantedTasksOf } from "../facts.js";
import { serviceLogs } from "../next-step.js";
import type { Problem } from "../problem.js";
import { withCallees } from "../services/called-services.js";
import { rollBackForErrors } from "../services/rollback-advice.js";
import { tsctl } from "../wording.js";
import type { RouteFault } from "./access-problems.js";
import { routesOf } from "./routes.js";

/** Says that too many requests of a service fail. Its message tells what was counted. */
export interface FailingRequests extends Finding<"requests">, Pick<Problem, "sinceMs" | "isPast" | "awaitedSuccesses"> {
  readonly level: Problem["severity"];
  readonly percent: number;
  /** Whether most of the requests that failed got no answer at all. */
  readonly isUnanswered: boolean;
  readonly hasStopped: boolean;
}

/** Failures are many when they are both this part of the requests and this number in a minute. The alert rules use the same figures. */
export const MANY = { part: 0.05, perMinute: 6 };
/** For how long a request is among those of the last minute. */
export const COUNTED_MS = 60_000;
/** Monitors alone do not send this many requests in a minute. */
const VISITED_PER_MINUTE = 100;
/** As often as a proxy reports. */
const REPORT_MS = 5000;
const REQUESTS = { subject: "requests", advice: "" } as const;

export function backendOf(snapshot: ClusterSnapshot, serviceId: string): BackendStatus | undefined {
  const [route] = routesOf(snapshot).byService.get(serviceId) ?? [];
  return route?.shares.find(({ service }) => service.id === serviceId)?.backend;
}

/** @returns undefined for a service whose requests are well */
export function judgeRequests(
  serviceCase: ServiceCase,
  backend: BackendStatus | undefined,
): FailingRequests | undefined {
  if (!backend) return undefined;
  const outage = backend.failures?.isOutage ? byStreak(serviceCase, backend.failures) : undefined;
  return isLastingOutage(backend.failures) ? outage : (byLastMinute(backend) ?? outage);
}

export function failingRequests(
  serviceCase: ServiceCase,
): (RouteFault & Pick<Problem, "sinceMs" | "awaitedSuccesses">) | undefined {
  const { snapshot, service } = serviceCase;
  const backend = backendOf(snapshot, service.id);
  const finding = judgeRequests(serviceCase, backend);
  if (!backend || !finding) return undefined;
  const { level: severity, percent, hasStopped, isPast = hasStopped, sinceMs, awaitedSuccesses } = finding;
  const { text } = wordsOf(finding);
  const { text: cause, command } =
    (hasStopped && afterRestart(serviceCase, text)) ||
    withCallees(
      serviceCase,
      { text: text + sidecarNote(serviceCase), command: serviceLogs(serviceName(service)) },
      hasStopped ? undefined : rollBackForErrors(serviceCase, backend),
    );
  return { severity, summary: `${percent}% of its requests fail`, cause, command, isPast, sinceMs, awaitedSuccesses };
}

/** A sidecar shares the ports of its owner, so the fault may be in its log. */
export function sidecarNote({ snapshot, service }: ServiceCase): string {
  const sidecars = [...snapshot.services.values()].filter(({ spec }) => ownerName(spec?.task) === serviceName(service));
  return sidecars.length === 0
    ? ""
    : `; a sidecar may serve the port, so see also the logs of ${nameList(sidecars.map(serviceName))}`;
}

export function streakText({ count, unanswered, last }: FailedRequests, nowMs: number): string {
  const [left, status] = ["got no answer before the client gave up", "got a status of 500 or more"];
  const how = unanswered === count ? left : unanswered === 0 ? status : `have failed, of which ${unanswered} ${left}`;
  const quietMs = nowMs - timestampMs(last);
  const age = quietMs >= COUNTED_MS ? `, the last ${humanDuration(quietMs)} ago` : "";
  return `since its last success, ${count} requests ${how}${age}`;
}

function byStreak({ snapshot, service, nowMs }: ServiceCase, failures: FailedRequests): FailingRequests | undefined {
  const lastMs = timestampMs(failures.last);
  const tasks = wantedTasksOf(snapshot, service.id);
  const isReplaced = tasks.length > 0 && tasks.every((task) => createdMs(task) > lastMs - REPORT_MS);
  const isLasting = isLastingOutage(failures);
  if (isReplaced && !isLasting) return undefined;
  const hasStopped = isReplaced || (!isLasting && nowMs - lastMs >= 2 * REPORT_MS);
  const note = isReplaced ? "; its new tasks have answered no request yet" : "";
  return {
    ...REQUESTS,
    code: "streak",
    level: hasStopped ? "warning" : "error",
    message: say`${streakText(failures, nowMs)}${note}`,
    percent: 100,
    isUnanswered: failures.unanswered > failures.count / 2,
    hasStopped,
    // Short streaks are shown, but must not add up to a message over many deployments.
    isPast: hasStopped || !isLasting,
    sinceMs: isLasting ? timestampMs(failures.first) : undefined,
  };
}

/** Of the requests without an answer only those for a front page count, since any other may be a long poll. */
export function byLastMinute(backend: BackendStatus): FailingRequests | undefined {
  const { requests = 0, serverErrors: errors = 0 } = backend.lastMinute ?? {};
  const { successes = 0, frontPageUnanswered: unanswered = 0 } = backend.lastMinuteOutcomes ?? {};
  const failed = errors + unanswered;
  if (requests === 0 || failed < MANY.perMinute || failed <= MANY.part * requests) return undefined;
  const ofErrors = say`${errors} of ${requests} responses in the last minute had a status of 500 or more; they came from its tasks, or from the HTTPS proxy when no task answered`;
  const ofUnanswered = say`${unanswered} of ${requests} requests in the last minute got no answer before the client gave up`;
  return {
    ...REQUESTS,
    code: "last-minute",
    level: failed >= requests / 2 ? "error" : "warning",
    message: errors === 0 ? ofUnanswered : unanswered === 0 ? ofErrors : say`${ofErrors}; ${ofUnanswered}`,
    percent: Math.min(100, Math.round((100 * failed) / requests)),
    isUnanswered: unanswered > errors,
    hasStopped: backend.lastTenSeconds?.serverErrors === 0 && !backend.lastTenSecondsOutcomes?.frontPageUnanswered,
    awaitedSuccesses: successes > 0 ? Math.min(successes + failed / 2, VISITED_PER_MINUTE) : undefined,
  };
}

/** Explains errors that have stopped by the time in which the service had no task, as after a reboot. */
function afterRestart({ snapshot, service, nowMs }: ServiceCase, text: string): Cause | undefined {
  const running = wantedTasksOf(snapshot, service.id).filter(runsWithTraffic);
  const upMs = nowMs - running.reduce((first, task) => Math.min(first, changedMs(task)), nowMs);
  if (running.length === 0 || upMs >= COUNTED_MS) return undefined;
  return {
    text: `${text}; the failures have stopped; its tasks started ${humanDuration(upMs)} ago, and the HTTPS proxy answers 503 while a service has no task`,
    command: tsctl("service ps", serviceName(service)),
  };
}
