/** Reads from the rows what a task that starts or stops has to know of the other tasks of its service. The module is pure. */
import { EndpointState, type ListeningPorts, RotationRole } from "../../../api/generated/tswarm/v1/link.js";
import { resultOf } from "../../../model/ingress/check-history.js";
import { passes } from "../../../model/ingress/check-results.js";
import { DEFAULT_DRAIN_TIMEOUT_MS } from "../../../model/network/service-traffic.js";
import type { ClusterView, ServiceRow } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";
import { serviceKey } from "./row-table.js";

export interface ServicePeers {
  /** Whether another task of the service gets new connections. */
  readonly isAnotherServing: boolean;
  /** Whether one of them gets the requests of the proxies. */
  readonly isAnotherRouted?: true;
  /** The ports that the other tasks listen on; undefined when none has reported any, not even that it has none. */
  readonly listening?: ListeningPorts;
  /** Whether the service is gone from all of the task's networks, so that the task gets its stop signal at once. */
  readonly isRemoved: boolean;
  readonly drainTimeoutMs: number;
  /** For a member of a replicated application, the addresses of all members. They never close their connections. */
  readonly memberAddresses?: ReadonlySet<string>;
}

/** The peers of a task that has no service or no network. */
export const NO_PEERS: ServicePeers = { isAnotherServing: false, isRemoved: false, drainTimeoutMs: 0 };

export function servicePeers(view: ClusterView, { id, serviceId, attachments }: LocalTask): ServicePeers {
  if (serviceId === "" || attachments.length === 0) return NO_PEERS;
  const networkIds = attachments.map(({ networkId }) => networkId);
  const [row] = networkIds.flatMap((networkId) => view.services.get(serviceKey({ serviceId, networkId })) ?? []);
  let isAnotherServing = false;
  let isAnotherRouted = false;
  const reports: ListeningPorts[] = [];
  for (const peer of view.endpoints.values()) {
    if (peer.serviceId !== serviceId || peer.taskId === id || !networkIds.includes(peer.networkId)) continue;
    isAnotherServing ||= peer.state === EndpointState.ENDPOINT_ACTIVE;
    isAnotherRouted ||= peer.state === EndpointState.ENDPOINT_ACTIVE && peer.http !== undefined;
    if (peer.listening) reports.push(peer.listening);
  }
  const all = (protocol: "tcp" | "udp") => [...new Set(reports.flatMap((report) => report[protocol]))];
  return {
    isAnotherServing,
    ...(isAnotherRouted && { isAnotherRouted }),
    ...(reports.length > 0 && { listening: { tcp: all("tcp"), udp: all("udp") } }),
    isRemoved: row === undefined,
    drainTimeoutMs: row?.drainTimeoutMs ?? DEFAULT_DRAIN_TIMEOUT_MS,
    ...(row?.hasMembers && { memberAddresses: memberAddresses(view, row, networkIds) }),
  };
}

/** Returns the ports at which a task has yet to pass a route check that a serving task passes. */
export function unprovenPorts(view: ClusterView, { serviceId, checks = [] }: LocalTask): readonly number[] {
  const unproven = checks.filter(({ hasPassed }) => !hasPassed);
  if (unproven.length === 0) return [];
  // A new primary must not wait for the one that it replaces.
  const serving = [...view.endpoints.values()].filter(
    (peer) =>
      peer.serviceId === serviceId &&
      peer.state === EndpointState.ENDPOINT_ACTIVE &&
      peer.rotation?.role !== RotationRole.ROLE_PRIMARY,
  );
  return unproven
    .filter((check) => serving.flatMap((peer) => resultOf(check, peer.checks?.results) ?? []).some(passes))
    .map(({ port }) => port);
}

function memberAddresses(view: ClusterView, own: ServiceRow, networkIds: readonly string[]): ReadonlySet<string> {
  const isInGroup = (key: string) => own.group !== undefined && view.services.get(key)?.group === own.group;
  const members = [...view.endpoints.values()].filter(
    (peer) => networkIds.includes(peer.networkId) && (peer.serviceId === own.serviceId || isInGroup(serviceKey(peer))),
  );
  return new Set(members.flatMap(({ address, address6 }) => (address6 === "" ? [address] : [address, address6])));
}
