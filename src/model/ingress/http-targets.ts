/** Determines at which ports the proxies reach a task. They are fixed when the task is created. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HttpTarget } from "../../api/generated/tswarm/v1/ingress.js";
import { nodeLocalDriver } from "../network/node-local-networks.js";
import { httpRoutingOf } from "./http-routes.js";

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
  if (hasPorts(taskTarget(task), wanted)) return false;
  // Its successor could not join the ingress network either.
  return !task.networks.some(({ network }) => network && nodeLocalDriver(network) !== undefined);
}

/** Returns whether two targets have the same ports, whatever their routes are called. */
export function isSameTarget(a: HttpTarget | undefined, b: HttpTarget | undefined): boolean {
  return hasPorts(a, b) && hasPorts(b, a);
}

/** Returns whether a target has all ports of another one, each with the same protocol. */
export function hasPorts(target: HttpTarget | undefined, wanted: HttpTarget | undefined): boolean {
  if (target === wanted) return true;
  const own = portsOf(target);
  return portsOf(wanted).every((port) => own.some((one) => isSamePort(one, port)));
}

/** Compares the first port of two targets, and its protocol. */
export function isSamePort(a: HttpTarget, b: HttpTarget): boolean {
  return a.port === b.port && a.isH2c === b.isH2c && Boolean(a.isTls) === Boolean(b.isTls);
}

/** Lists the first port of a target and its others. In a row the first is 0 while the task listens only on others. */
export function portsOf(target: HttpTarget | undefined): readonly HttpTarget[] {
  return target ? [...(target.port === 0 ? [] : [target]), ...Object.values(target.others?.routes ?? {})] : [];
}

export function portNumbers(target: HttpTarget | undefined): readonly number[] {
  return [...new Set(portsOf(target).map(({ port }) => port))];
}

/** Returns a target with only some of its ports; undefined when none is left. */
export function withPorts(target: HttpTarget, isKept: (port: number) => boolean): HttpTarget | undefined {
  const plain = ({ port, isH2c, isTls }: HttpTarget): HttpTarget => ({ port, isH2c, ...(isTls && { isTls }) });
  const others = Object.entries(target.others?.routes ?? {}).filter(([, { port }]) => isKept(port));
  const first = isKept(target.port) ? plain(target) : undefined;
  if (others.length === 0) return first;
  const routes = Object.fromEntries(others.map(([name, other]) => [name, plain(other)]));
  return { ...(first ?? { port: 0, isH2c: false }), others: { routes } };
}
