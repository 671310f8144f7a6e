/** Adds to each route what its services are called, how many of their tasks take requests, and what the proxies have counted. The module is pure. */

import type { Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { BackendStatus, ProxyRoute, RouteStatus } from "../../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { checkResults, isInRotation } from "../../../model/ingress/check-results.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { portNumbers, taskTarget } from "../../../model/ingress/http-targets.js";
import { silentRoutedPorts } from "../../../model/ingress/silent-routes.js";
import { isDown } from "../../../model/nodes/node-state.js";
import { runsWithTraffic } from "../../../model/readiness/readiness.js";
import { isStoppedByUser } from "../../../model/stacks/user-stop.js";
import type { StoreReader } from "../../../store/tables.js";
import { isWanted } from "../../task-rules/task-life.js";
import type { Requests } from "./feed-machine.js";
import { routesWithOpenSuffixes } from "./suffix-guards.js";

export function routeStatuses(
  read: StoreReader,
  routes: readonly ProxyRoute[],
  requestsOf: (serviceId: string) => Requests,
): readonly RouteStatus[] {
  const backends = new Map<string, BackendStatus>();
  const backendOf = (serviceId: string): BackendStatus => ({
    serviceId,
    serviceName: nameOf(read, serviceId),
    activeTasks: inRotation(read.find("task", "service", serviceId).filter((task) => takesRequests(task, read))).length,
    ...requestsOf(serviceId),
    // A service that was stopped on purpose can have no success.
    ...(isScaledToZero(read.get("service", serviceId)) && { failures: undefined }),
  });
  const open = routesWithOpenSuffixes(read, routes);
  return routes.map((route) => ({
    route,
    ...(open.has(route) && { hasOpenSuffixes: true }),
    backends: route.shares.map(({ serviceId }) => getOrAdd(backends, serviceId, () => backendOf(serviceId))),
  }));
}

export function nameOf(read: StoreReader, serviceId: string): string {
  return read.get("service", serviceId)?.spec?.annotations?.name ?? serviceId;
}

function isScaledToZero(service: Service | undefined): boolean {
  const mode = service?.spec?.mode;
  const hasUpstream = serviceRouting(service?.spec)?.routes.some(({ upstream }) => upstream);
  return (
    ((mode?.$case === "replicated" && mode.value.replicas === 0) || isStoppedByUser(service?.spec)) && !hasUpstream
  );
}

function inRotation(tasks: readonly Task[]): readonly Task[] {
  const byRoute = Map.groupBy(tasks.flatMap(checkResults), ({ route }) => route);
  return tasks.filter((task) => {
    const results = checkResults(task);
    return results.length === 0 || results.some((one) => isInRotation(one, byRoute.get(one.route)!));
  });
}

/** A task from before its service was routed takes none, nor does a standby, or one that listens on no routed port. */
function takesRequests(task: Task, read: StoreReader): boolean {
  const target = taskTarget(task);
  const isRouted = portNumbers(target).length > silentRoutedPorts(task, target).length;
  return isRouted && runsWithTraffic(task) && isWanted(task) && !isDown(read.get("node", task.nodeId));
}
