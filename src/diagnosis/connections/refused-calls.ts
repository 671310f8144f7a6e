/**
 * Finds the calls of a service's tasks that its list of destinations keeps refusing, in the histories of their nodes.
 * The clients that a list refuses are no problem: anybody may try a published port. This module is pure.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { RefusalHistory, RefusedConnections } from "../../api/generated/tswarm/v1/link.js";
import { humanDuration } from "../../api/time.js";
import { groupBy } from "../../async/get-or-add.js";
import { isListed } from "../../model/network/address.js";
import { ALLOW_TO_LABEL, type TransportPort } from "../../model/network/allow-lists.js";
import { counted } from "../../model/text/format.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { tsctl } from "../wording.js";
import { endText } from "./calls.js";
import { destinationRefusal, type ListRefusal } from "./lists.js";
import type { Fault } from "./unknown-names.js";

/** One attempt may try two addresses, or a person may have tried it twice. */
const MIN_REFUSALS = 3;
/** Each `net check` sends a ping, also beside a connection that the list allows. */
const MIN_PINGS = 30;
/** Calls count as ended when none was refused for this long, and for twice their average interval. */
const QUIET_MS = 300_000;
/** `net check` probes these ports of TCP. */
const PROBED_PORTS: readonly number[] = [0, 9];

/** An entry of a node's history. It has ages, because the clocks of nodes may differ. */
interface RefusedCall extends Pick<RefusedConnections, "peer" | "protocol" | "port" | "count"> {
  readonly firstAgeMs: number;
  readonly lastAgeMs: number;
  readonly refusal: ListRefusal;
}

export interface RefusedCalls extends Fault {
  /** Returns whether the fault is about the connections to an address and port. */
  covers(call: { readonly address: string; readonly protocol: string; readonly port: number }): boolean;
}

/** Returns a fault for each port, since a name may lead to another address each time; the most frequent first. */
export function refusedCalls(
  snapshot: ClusterSnapshot,
  service: Service,
  histories: readonly RefusalHistory[],
): readonly RefusedCalls[] {
  const calls = histories.flatMap(({ entries, nowMs = 0 }) =>
    entries.flatMap((entry): RefusedCall | [] => {
      const { serviceId, label, protocol, port, firstMs, lastMs } = entry;
      if (serviceId !== service.id || label !== ALLOW_TO_LABEL) return [];
      if (protocol === "tcp" && PROBED_PORTS.includes(port)) return [];
      const refusal = presentRefusal(snapshot, service, entry);
      return refusal ? { ...entry, firstAgeMs: nowMs - firstMs, lastAgeMs: nowMs - lastMs, refusal } : [];
    }),
  );
  return [...groupBy(calls, ({ protocol, port }) => `${port}/${protocol}`).values()]
    .filter(isGoingOn)
    .sort((a, b) => countOf(b) - countOf(a))
    .map((ofPort) => faultOf(service, ofPort));
}

/** @returns undefined if the list has been changed since, and allows the call now */
function presentRefusal(
  snapshot: ClusterSnapshot,
  service: Service,
  { peer, protocol, port }: RefusedConnections,
): ListRefusal | undefined {
  const ingress = [...snapshot.networks.values()].find(({ spec }) => spec?.ingress);
  const isOnIngress = isListed(peer, ingress?.ipam?.configs.map(({ subnet }) => subnet) ?? []);
  const isAttached = service.endpoint?.virtualIps.some(({ networkId }) => networkId === ingress?.id);
  if (isOnIngress && isAttached && service.spec?.annotations?.labels[ALLOW_TO_LABEL] !== undefined) {
    return {
      found: `${peer} is on the ingress network, which no task with ${ALLOW_TO_LABEL} may call`,
      remedy: "call other services over a network that they share",
    };
  }
  return destinationRefusal(snapshot, service, peer, protocol ? ({ protocol, port } as TransportPort) : undefined);
}

function isGoingOn(calls: readonly RefusedCall[]): boolean {
  const count = countOf(calls);
  const intervalMs = (firstAgeOf(calls) - lastAgeOf(calls)) / (count - 1);
  const isMany = count >= (calls[0]!.protocol === "" ? MIN_PINGS : MIN_REFUSALS);
  return isMany && lastAgeOf(calls) <= Math.max(QUIET_MS, 2 * intervalMs);
}

function faultOf(service: Service, calls: readonly RefusedCall[]): RefusedCalls {
  const byPeer = groupBy(calls, ({ peer }) => peer);
  const [most] = [...byPeer.values()].sort((a, b) => countOf(b) - countOf(a) || lastAgeOf(a) - lastAgeOf(b));
  const { peer, protocol, port, refusal } = most![0]!;
  const end = protocol ? endText(peer, port, protocol) : peer;
  const others = byPeer.size > 1 ? ` and ${byPeer.size - 1} more` : "";
  const what = counted(countOf(calls), protocol === "tcp" ? "connection" : "packet");
  const lastAge = humanDuration(Math.max(1000, lastAgeOf(calls)));
  return {
    kind: "connection-refused",
    summary: `its calls to ${end}${others} keep being refused`,
    cause: `${refusal.found}. The list has refused ${what} in the last hour, most recently ${lastAge} ago. It may be meant to do that; ${refusal.remedy}`,
    command: tsctl("net inspect", serviceName(service)),
    covers: (call) => call.protocol === protocol && call.port === port && byPeer.has(call.address),
  };
}

function countOf(calls: readonly RefusedCall[]): number {
  return calls.reduce((sum, { count }) => sum + count, 0);
}

function firstAgeOf(calls: readonly RefusedCall[]): number {
  return Math.max(...calls.map(({ firstAgeMs }) => firstAgeMs));
}

function lastAgeOf(calls: readonly RefusedCall[]): number {
  return Math.min(...calls.map(({ lastAgeMs }) => lastAgeMs));
}
