/** Determines at which port the proxies reach a task. It is fixed when the task is created. The module is pure. */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import type { HttpTarget } from "../api/generated/tswarm/v1/ingress.js";
import { httpRoutingOf } from "./http-routes.js";
import { nodeLocalDriver } from "./node-local-networks.js";

/** Returns the target that a task's service had when the task was created. */
export function askedTarget({ serviceAnnotations, jobIteration }: Task): HttpTarget | undefined {
  return jobIteration === undefined ? httpRoutingOf(serviceAnnotations?.labels)?.target : undefined;
}

/** Returns the target of a task that is on the ingress network, or has yet to get its networks. */
export function taskTarget(task: Task): HttpTarget | undefined {
  const target = askedTarget(task);
  if (!target || task.status?.state === TaskState.NEW) return target;
  return task.networks.some(({ network }) => network?.spec?.ingress) ? target : undefined;
}

/** Returns whether a task has to be replaced for the routes of its service. One that has a target for no route may stay. */
export function lacksTarget(task: Task, wanted: HttpTarget | undefined): boolean {
  if (!wanted || isSameTarget(taskTarget(task), wanted)) return false;
  // Its successor could not join the ingress network either.
  return !task.networks.some(({ network }) => network && nodeLocalDriver(network) !== undefined);
}

export function isSameTarget(a: HttpTarget | undefined, b: HttpTarget | undefined): boolean {
  return a?.port === b?.port && a?.isH2c === b?.isH2c;
}
