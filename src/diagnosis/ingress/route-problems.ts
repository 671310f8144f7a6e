/** Finds what keeps HTTP requests from a service, or makes them fail. This module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampMs } from "../../api/time.js";
import { hostlessCheck } from "../../model/ingress/hostless-checks.js";
import {
  HTTP_HOST_LABEL,
  HTTP_WEIGHT_LABEL,
  HttpLabelError,
  MAX_WEIGHT,
  parseHttpRouting,
  serviceRouting,
} from "../../model/ingress/http-routes.js";
import { taskTarget } from "../../model/ingress/http-targets.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ServiceCase } from "../facts.js";
import { scaleService, setRoute, updateService } from "../next-step.js";
import type { Problem } from "../problem.js";
import { matchingNodes } from "../services/placement-causes.js";
import type { ServiceDiagnosis } from "../services/service-problems.js";
import { readable, serviceSubject, tsctl } from "../wording.js";
import {
  bypassedRoutes,
  closedRoutes,
  lostMiddlewares,
  misleadingList,
  openSuffixes,
  type RouteFault,
  withoutLogin,
} from "./access-problems.js";
import { answersOf, mayBeStarting } from "./check-answers.js";
import { doubtfulAnswers } from "./check-problems.js";
import { COUNTED_MS, failingRequests } from "./failing-requests.js";
import { type HttpRoute, lacksTasks, routesOf, siteName } from "./routes.js";

const FAULTS = ["labels", "closed", "login", "claim", "bypass", "traffic", "answer", "middlewares"] as const;
type Faults = Partial<Record<(typeof FAULTS)[number], RouteFault | undefined>>;
/** How long after a change of a service its update may begin. */
const UPDATE_GRACE_MS = 5000;

/** @param diagnosis what is wrong with the service's tasks, whose effects are not repeated */
export function routeProblems(serviceCase: ServiceCase, diagnosis: ServiceDiagnosis): readonly Problem[] {
  const { snapshot, service } = serviceCase;
  if (hostlessCheck(service.spec))
    return problemsOf(serviceCase, { answer: doubtfulAnswers(serviceCase, diagnosis.slots) });
  if (service.spec?.annotations?.labels[HTTP_HOST_LABEL] === undefined) return [];
  const routing = serviceRouting(service.spec);
  const routes = routesOf(snapshot);
  const own = routes.byService.get(service.id) ?? [];
  const isExplained =
    isStoppedByUser(service.spec) ||
    diagnosis.problems.some(({ problem }) => explainsRequests(problem, serviceCase.nowMs));
  const whileOn = () => {
    const closed = closedRoutes(serviceCase, own);
    const login = withoutLogin(serviceCase, own);
    const traffic = isExplained
      ? undefined
      : (withoutTasks(serviceCase, own, diagnosis) ?? (closed || login ? undefined : requestFault(serviceCase)));
    const answer = doubtfulAnswers(serviceCase, diagnosis.slots);
    return {
      closed,
      login,
      claim: unmetClaims(serviceCase, own),
      bypass: bypassedRoutes(serviceCase, own) ?? openSuffixes(serviceCase, own),
      ...joined(traffic, answer),
    };
  };
  const faults: Faults = routing
    ? {
        ...(routes.state === "on" && whileOn()),
        labels: misleadingList(serviceCase, own),
        middlewares: lostMiddlewares(serviceCase),
      }
    : { labels: unreadableLabels(serviceCase) };
  return problemsOf(serviceCase, faults);
}

function problemsOf(serviceCase: ServiceCase, faults: Faults): readonly Problem[] {
  const { service } = serviceCase;
  return FAULTS.flatMap((what): Problem | [] => {
    const fault = faults[what];
    if (!fault) return [];
    const about = { key: `ingress/${what}/${service.id}`, subject: serviceSubject(service) };
    return {
      ...about,
      kind: `route-${what}`,
      ...(what === "traffic" && { dependsOn: globalNodes(serviceCase) }),
      ...fault,
    };
  });
}

/** Tasks that have left the rotation do not explain the requests that fail later. */
function explainsRequests({ severity, failedCheck, sinceMs = 0 }: Problem, nowMs: number): boolean {
  return severity === "error" && (failedCheck !== "out-of-rotation" || nowMs - sinceMs < 2 * COUNTED_MS);
}

/** Requests that fail while all tasks start are not sent. */
function requestFault(serviceCase: ServiceCase): RouteFault | undefined {
  const fault = failingRequests(serviceCase);
  if (!fault) return undefined;
  const answers = answersOf(serviceCase.snapshot, serviceCase.service.id);
  return { ...fault, isQuiet: answers.length > 0 && answers.every((one) => mayBeStarting(serviceCase, one)) };
}

/** Where the visitors' requests fail too, another path for the check is no help. */
function joined(traffic: RouteFault | undefined, answer: RouteFault | undefined): Faults {
  if (!traffic || !answer) return { traffic, answer };
  return { traffic: { ...traffic, cause: `${traffic.cause}; ${answer.cause}`, pastTaskId: answer.pastTaskId } };
}

/** A global service has no task to miss on a node that is down, so only its routes show that. */
function globalNodes({ snapshot, service: { spec } }: ServiceCase): readonly string[] {
  if (spec?.mode?.$case !== "global") return [];
  return matchingNodes(snapshot.nodes.values(), spec.task?.placement?.constraints ?? []).map(({ id }) => id);
}

/** The leader refuses such labels, but a leader of Docker or of an earlier release may have stored them. */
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

/** Finds routes that another service has. The leader refuses a second claim to a route, but not in a rollback. */
function unmetClaims({ snapshot, service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  // A closed route is a problem of its own.
  const [first, ...more] = snapshot.ingress?.unmet.filter((one) => one.serviceId === service.id && !one.closure) ?? [];
  if (!first) return undefined;
  const remedy = first.hasRemedy
    ? ""
    : `; change the labels of one of the services; with ${HTTP_WEIGHT_LABEL} on both services, they share the route`;
  return {
    severity: own.length === 0 ? "error" : "warning",
    summary: own.length === 0 ? "none of its routes is served" : "not all of its routes work as its labels say",
    cause: `${readable(snapshot, first.text)}${more.length > 0 ? ` (and ${more.length} more)` : ""}${remedy}`,
    command: tsctl("service inspect --pretty", serviceName(service)),
  };
}

function withoutTasks(
  serviceCase: ServiceCase,
  own: readonly HttpRoute[],
  diagnosis: ServiceDiagnosis,
): RouteFault | undefined {
  const dead = own.filter((route) => lacksTasks(route) && isResponsibleFor(route, serviceCase.service));
  const why = dead.length > 0 && inactiveCause(serviceCase, dead[0]!, diagnosis);
  if (!why) return undefined;
  return { severity: "error", summary: `no task takes the requests for ${nameList(dead.map(siteName))}`, ...why };
}

/** Whether a route's lack of tasks is this service's problem. If all have the weight 0, it is that of the first. */
function isResponsibleFor({ shares }: HttpRoute, service: Service): boolean {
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
    const command = setRoute(name, share.name, "weight", MAX_WEIGHT);
    return {
      cause: "every service of that route has the weight 0, and a service with that weight gets no requests",
      command,
    };
  }
  if (!isComplete || isUpdating(service)) return undefined;
  const running = slots.flatMap(({ state, tasks }) => (state === "running" ? tasks.slice(0, 1) : []));
  if (running.length === 0) {
    const isScalable = service.spec?.mode?.$case === "replicated" && slots.length === 0;
    const cause = isScalable ? "the service is scaled to 0" : summary;
    return { cause, command: isScalable ? scaleService(name, 1) : tsctl("service ps", name) };
  }
  // The leader's count may be a moment older than the tasks, and an update a moment away.
  if (running.some(taskTarget) || nowMs - timestampMs(service.meta?.updatedAt) < UPDATE_GRACE_MS) return undefined;
  return {
    cause: "its tasks were started before it had a route, so the HTTPS proxy cannot reach them until they are replaced",
    command: updateService(name, "--force"),
  };
}
