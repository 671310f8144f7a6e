/** Finds what keeps HTTP requests from a service, or makes them fail. This module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { RequestCounts } from "../../api/generated/tswarm/v1/ingress.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import {
  HTTP_HOST_LABEL,
  HTTP_WEIGHT_LABEL,
  HttpLabelError,
  MAX_WEIGHT,
  parseHttpRouting,
  routeLabel,
} from "../../model/ingress/http-routes.js";
import { taskTarget } from "../../model/ingress/http-targets.js";
import { runsWithTraffic } from "../../model/readiness/readiness.js";
import { readUnmetClaim } from "../../model/status/sentences.js";
import { isWanted } from "../../model/task-states.js";
import { isUpdating } from "../convergence/assess.js";
import { nameList } from "../name-list.js";
import { serviceName } from "../objects.js";
import { withCallees } from "./callees.js";
import { type Cause, changedMs, type ServiceCase } from "./facts.js";
import { matchingNodes } from "./placement-causes.js";
import type { Problem } from "./problem.js";
import { rollBackForErrors } from "./roll-back.js";
import { type HttpRoute, lacksTasks, routesOf, routingOf, siteName } from "./routes.js";
import { bypassedRoutes, closedRoutes, lostMiddlewares, type RouteFault, withoutLogin } from "./rule-problems.js";
import type { ServiceDiagnosis } from "./service-problems.js";
import { LIST_INGRESS, readable, serviceSubject, tsctl } from "./wording.js";

const FAULTS = ["labels", "closed", "login", "claim", "bypass", "traffic", "middlewares"] as const;
/** Server errors are many when they are both this part of the requests and this number in a minute. The alert rules use the same figures. */
const MANY_ERRORS = { part: 0.05, perMinute: 6 };
/** For how long a request is among those of the last minute. */
const COUNTED_MS = 60_000;
/** How long after a change of a service its update may begin. */
const UPDATE_GRACE_MS = 5000;

/** @param diagnosis what is wrong with the service's tasks, whose effects are not repeated */
export function routeProblems(serviceCase: ServiceCase, diagnosis: ServiceDiagnosis): readonly Problem[] {
  const { snapshot, service } = serviceCase;
  if (service.spec?.annotations?.labels[HTTP_HOST_LABEL] === undefined) return [];
  const routing = routingOf(service);
  const routes = routesOf(snapshot);
  const own = routes.byService.get(service.id) ?? [];
  const isExplained = diagnosis.problems.some(({ problem }) => problem.severity === "error");
  const whileOn = () => {
    const closed = closedRoutes(serviceCase, own);
    const login = withoutLogin(serviceCase, own);
    const traffic = isExplained
      ? undefined
      : (withoutTasks(serviceCase, own, diagnosis) ?? (closed || login ? undefined : serverErrors(serviceCase, own)));
    return { closed, login, claim: unmetClaims(serviceCase, own), bypass: bypassedRoutes(serviceCase, own), traffic };
  };
  const faults: Partial<Record<(typeof FAULTS)[number], RouteFault | undefined>> = routing
    ? { ...(routes.state === "on" && whileOn()), middlewares: lostMiddlewares(serviceCase) }
    : { labels: unreadableLabels(serviceCase) };
  return FAULTS.flatMap((what): Problem | [] => {
    const fault = faults[what];
    if (!fault) return [];
    const about = { key: `ingress/${what}/${service.id}`, subject: serviceSubject(service), sinceMs: undefined };
    return {
      ...about,
      kind: `route-${what}`,
      ...(what === "traffic" && { dependsOn: globalNodes(serviceCase) }),
      ...fault,
    };
  });
}

/** A global service has no task to miss on a node that is down, so only its routes show that. */
function globalNodes({ snapshot, service: { spec } }: ServiceCase): readonly string[] {
  if (spec?.mode?.$case !== "global") return [];
  return matchingNodes(snapshot.nodes.values(), spec.task?.placement?.constraints ?? []).map(({ id }) => id);
}

/** The leader refuses such labels, but one of Docker or of an earlier release stores them. */
function unreadableLabels({ snapshot, service }: ServiceCase): RouteFault | undefined {
  try {
    parseHttpRouting(service.spec?.annotations?.labels ?? {});
    return undefined;
  } catch (error) {
    if (!(error instanceof HttpLabelError)) throw error;
    const command = tsctl("service inspect", serviceName(service));
    return { severity: "error", summary: "it has no route", cause: readable(snapshot, error.message), command };
  }
}

/** A second claim is refused too, but a rollback never is. */
function unmetClaims({ snapshot, service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  // A closed route is a problem of its own.
  const [first, ...more] =
    snapshot.ingress?.unmet.filter(
      ({ serviceId, text }) => serviceId === service.id && !readUnmetClaim(text).isClosed,
    ) ?? [];
  if (!first) return undefined;
  const { hasRemedy } = readUnmetClaim(first.text);
  const remedy = hasRemedy
    ? ""
    : `; change the labels of one of the services; with ${HTTP_WEIGHT_LABEL} on both they share a route`;
  return {
    severity: own.length === 0 ? "error" : "warning",
    summary: own.length === 0 ? "none of its routes is served" : "its routes are not served as its labels say",
    cause: `${readable(snapshot, first.text)}${more.length > 0 ? ` (and ${more.length} more)` : ""}${remedy}`,
    command: LIST_INGRESS,
  };
}

function withoutTasks(
  serviceCase: ServiceCase,
  own: readonly HttpRoute[],
  diagnosis: ServiceDiagnosis,
): RouteFault | undefined {
  const dead = own.filter((route) => lacksTasks(route) && isAnswerable(route, serviceCase.service));
  const why = dead.length > 0 && inactiveCause(serviceCase, dead[0]!, diagnosis);
  if (!why) return undefined;
  return { severity: "error", summary: `no task takes the requests for ${nameList(dead.map(siteName))}`, ...why };
}

/** A service of weight 0 is meant to get nothing. When all of a route are, the first stands for them. */
function isAnswerable({ shares }: HttpRoute, service: Service): boolean {
  const weighted = shares.filter(({ weight }) => weight > 0);
  return (weighted.length > 0 ? weighted : shares.slice(0, 1)).some((share) => share.service === service);
}

/** @returns undefined while tasks are on their way */
function inactiveCause(
  { service, nowMs }: ServiceCase,
  { shares }: HttpRoute,
  { slots, summary, isComplete }: ServiceDiagnosis,
): Pick<RouteFault, "cause" | "command"> | undefined {
  const name = serviceName(service);
  const share = shares.find((one) => one.service === service);
  if (share?.weight === 0) {
    const flag = share.name ? `--label-add ${routeLabel(share.name, "weight")}=` : "--http-weight ";
    const command = tsctl(`service update ${flag}${MAX_WEIGHT}`, name);
    return { cause: "every service of that route has the weight 0", command };
  }
  if (!isComplete || isUpdating(service)) return undefined;
  const running = slots.flatMap(({ state, tasks }) => (state === "running" ? tasks.slice(0, 1) : []));
  if (running.length === 0) {
    const isScalable = service.spec?.mode?.$case === "replicated" && slots.length === 0;
    return { cause: summary, command: isScalable ? tsctl("service scale", `${name}=1`) : tsctl("service ps", name) };
  }
  // The leader's count may be a moment older than the tasks, and an update a moment away.
  if (running.some(taskTarget) || nowMs - timestampMs(service.meta?.updatedAt) < UPDATE_GRACE_MS) return undefined;
  return { cause: "its tasks were started before it had a route", command: tsctl("service update --force", name) };
}

function serverErrors(serviceCase: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  const backend = own[0]?.shares.find(({ service }) => service === serviceCase.service)?.backend;
  const counts = backend?.lastMinute;
  if (!backend || !counts || !hasManyErrors(counts)) return undefined;
  const { requests, serverErrors: errors } = counts;
  const text = `${errors} of ${requests} responses in the last minute had a status of 500 or more, from its tasks or from the HTTPS proxy when it got no answer from them`;
  const isPast = backend.lastTenSeconds?.serverErrors === 0;
  const { text: cause, command } =
    (isPast && afterRestart(serviceCase, text)) ||
    withCallees(
      serviceCase,
      { text, command: tsctl("service logs --tail 50", serviceName(serviceCase.service)) },
      rollBackForErrors(serviceCase, backend),
    );
  return {
    severity: errors >= requests / 2 ? "error" : "warning",
    summary: `${Math.min(100, Math.round((100 * errors) / requests))}% of its requests fail`,
    cause,
    command,
    isPast,
  };
}

/** Explains errors that have stopped by the time in which the service had no task, as after a reboot. */
function afterRestart({ snapshot, service, nowMs }: ServiceCase, text: string): Cause | undefined {
  const running = (snapshot.tasksByService.get(service.id) ?? []).filter(
    (task) => isWanted(task) && runsWithTraffic(task),
  );
  const upMs = nowMs - running.reduce((first, task) => Math.min(first, changedMs(task)), nowMs);
  if (running.length === 0 || upMs >= COUNTED_MS) return undefined;
  return {
    text: `${text}; they have stopped: its tasks started ${humanDuration(upMs)} ago, and the HTTPS proxy answers 503 while there is none`,
    command: tsctl("service ps", serviceName(service)),
  };
}

export function hasManyErrors({ requests, serverErrors: errors }: RequestCounts): boolean {
  return requests > 0 && errors >= MANY_ERRORS.perMinute && errors > MANY_ERRORS.part * requests;
}
