/** Judges whether the listeners of a task take a connection, for `net check` and `net connections`. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskListener } from "../../api/generated/tswarm/v1/task_traffic.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import { isOnLoopback, listenerText } from "./calls.js";

export interface Wanted {
  readonly protocol: string;
  readonly port: number;
  readonly isIpv6: boolean;
  /** The address that is called. Without it, any that other tasks can reach will do. */
  readonly address?: string;
}

/** Says how far the listeners fit a connection, and returns those that come nearest. */
export function judgeListeners(all: readonly TaskListener[], wanted: Wanted) {
  const onPort = all.filter(({ port }) => port === wanted.port);
  const same = onPort.filter(({ protocol }) => protocol === wanted.protocol);
  const open = same.filter((one) => !isOnLoopback(one));
  const fitting = same.filter((one) => takes(one, wanted));
  const judged = <const Code>(code: Code, listeners: readonly TaskListener[]) => ({ code, listeners });
  if (fitting.length > 0) return judged("listening", fitting);
  if (open.length > 0) {
    const isOnAll = open.some(({ address }) => address === "::" || address === "0.0.0.0");
    return judged(isOnAll || wanted.address === undefined ? "other-family" : "other-address", same);
  }
  if (same.length > 0) return judged("loopback-only", same);
  if (onPort.length > 0) return judged("other-protocol", onPort);
  const others = all.filter(({ protocol }) => protocol === wanted.protocol);
  return judged("other-port", others);
}

function takes(listener: TaskListener, { address, isIpv6 }: Wanted): boolean {
  if (address === undefined) return !isOnLoopback(listener) && takesFamily(listener, isIpv6);
  if (listener.address === "::") return takesFamily(listener, isIpv6);
  const bound = listener.address.replace(/^::ffff:/, "");
  return bound === address || (bound === "0.0.0.0" && !isIpv6);
}

/** Recognizes the published port of a service in place of its target port. */
export function targetPortBehind(service: Service | undefined, port: number): number | undefined {
  return service?.endpoint?.ports.find((one) => one.publishedPort === port && one.targetPort !== port)?.targetPort;
}

/** @returns undefined if a listener takes such connections from other tasks */
export function whyRefused(callee: Service, all: readonly TaskListener[], wanted: Wanted): string | undefined {
  const name = serviceName(callee);
  const { code, listeners } = judgeListeners(all, wanted);
  if (code === "listening") return undefined;
  if (code === "other-family") {
    const open = listeners.filter((one) => !isOnLoopback(one));
    const [used, any] = wanted.isIpv6 ? ["IPv6", "[::]"] : ["IPv4", "0.0.0.0"];
    return `${name} listens only on ${listed(open)}, but is called over ${used}; make it listen on ${any} too`;
  }
  if (code === "loopback-only") return onlyOnLoopback(callee, listeners);
  if (code === "other-protocol")
    return `${name} listens on port ${wanted.port} only for ${listeners[0]!.protocol.toUpperCase()}`;
  const targetPort = targetPortBehind(callee, wanted.port);
  if (targetPort !== undefined) {
    return `${wanted.port} is the port that ${name} publishes on the hosts; other services have to use its own port, ${targetPort}`;
  }
  return `nothing listens on port ${wanted.port} of ${name}${listeners.length > 0 ? `; it listens on ${listed(listeners)}` : ", nor on any other"}`;
}

export function onlyOnLoopback(callee: Service, listeners: readonly TaskListener[]): string {
  return `${serviceName(callee)} listens only on ${listed(listeners)}, which other tasks cannot reach; make it listen on 0.0.0.0`;
}

export function takesFamily({ address, isIpv6Only }: TaskListener, isIpv6: boolean): boolean {
  return address.includes(":") === isIpv6 || (address === "::" && !isIpv6Only);
}

export function listed(listeners: readonly TaskListener[]): string {
  return nameList(listeners.map(listenerText));
}
