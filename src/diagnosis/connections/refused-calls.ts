/**
 * Finds the calls and look-ups that a service's list of destinations refuses, in the histories of its nodes.
 * The clients that a list refuses are no problem: anybody may try a published port. This module is pure.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { RefusalHistory, RefusedConnections } from "../../api/generated/tswarm/v1/link.js";
import { humanDuration } from "../../api/time.js";
import { isListed } from "../../model/network/address.js";
import { ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { counted } from "../../model/text/format.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { tsctl } from "../wording.js";
import { endText } from "./calls.js";
import { recordedRefusal } from "./destinations.js";
import type { ListRefusal } from "./lists.js";
import { isUnlistedName, lookUpRefusal, namesText } from "./outside-names.js";
import type { SampledTask } from "./survey.js";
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
interface Refused extends Pick<RefusedConnections, "peer" | "protocol" | "port" | "count" | "listedName"> {
  readonly firstAgeMs: number;
  readonly lastAgeMs: number;
}

export interface RefusedName {
  /** A task has chosen this text. */
  readonly name: string;
  /** The number of queries. */
  readonly count: number;
  readonly firstAgeMs: number;
  readonly lastAgeMs: number;
}

interface RefusedCall extends Refused {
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
  tasks: readonly SampledTask[] = [],
): readonly RefusedCalls[] {
  return callsByPort(snapshot, service, histories, tasks).map((ofPort) => faultOf(service, ofPort));
}

/** Returns one fault for all ports. Its cause is about the port with the most refusals. */
export function allRefusedCalls(
  snapshot: ClusterSnapshot,
  service: Service,
  histories: readonly RefusalHistory[],
): Fault | undefined {
  const byPort = callsByPort(snapshot, service, histories, []);
  if (byPort.length === 0) return undefined;
  const { covers: _, ...fault } = faultOf(service, byPort[0]!, byPort.flat());
  return fault;
}

/** Groups the calls that are still being refused; the port with the most refusals comes first. */
function callsByPort(
  snapshot: ClusterSnapshot,
  service: Service,
  histories: readonly RefusalHistory[],
  tasks: readonly SampledTask[],
): readonly (readonly RefusedCall[])[] {
  const calls = histories.flatMap(({ entries, nowMs = 0 }) =>
    entries.flatMap((entry): RefusedCall | [] => {
      const { serviceId, label, protocol, port, firstMs, lastMs } = entry;
      if (serviceId !== service.id || label !== ALLOW_TO_LABEL || entry.isLookUp) return [];
      if (protocol === "tcp" && PROBED_PORTS.includes(port)) return [];
      const refusal = presentRefusal(snapshot, service, entry, tasks);
      return refusal ? { ...entry, firstAgeMs: nowMs - firstMs, lastAgeMs: nowMs - lastMs, refusal } : [];
    }),
  );
  return [...Map.groupBy(calls, ({ protocol, port }) => `${port}/${protocol}`).values()]
    .filter(isGoingOn)
    .sort((a, b) => countOf(b) - countOf(a));
}

/** Returns the names that were refused within the last hour, and still would be; the most frequent first. */
export function refusedNames(
  snapshot: ClusterSnapshot,
  service: Service,
  histories: readonly RefusalHistory[],
): readonly RefusedName[] {
  const lookUps = histories.flatMap(({ entries, nowMs = 0 }) =>
    entries
      .filter(({ serviceId, isLookUp }) => serviceId === service.id && isLookUp)
      .map((entry): Refused => ({ ...entry, firstAgeMs: nowMs - entry.firstMs, lastAgeMs: nowMs - entry.lastMs })),
  );
  const byName = Map.groupBy(lookUps, ({ peer }) => peer);
  // apt asks for the SRV record of a host before its address, and needs only the host in the list.
  const isNeeded = (name: string, host = name.replace(/^_[^.]+\._(?:tcp|udp)\./, "")): boolean =>
    isUnlistedName(snapshot, service, host) && (host === name || !byName.has(host));
  return [...byName]
    .filter(([name]) => isUnlistedName(snapshot, service, name) && isNeeded(name))
    .map(([name, all]) => ({ name, count: countOf(all), firstAgeMs: firstAgeOf(all), lastAgeMs: lastAgeOf(all) }))
    .sort((a, b) => b.count - a.count || a.lastAgeMs - b.lastAgeMs);
}

/** Returns one fault for all names. A single look-up counts, since none of `net check` is in a history. */
export function refusedLookUps(
  snapshot: ClusterSnapshot,
  service: Service,
  histories: readonly RefusalHistory[],
): Fault | undefined {
  const recent = refusedNames(snapshot, service, histories).filter(isRecent);
  if (recent.length === 0) return undefined;
  const names = recent.map(({ name }) => name);
  const refusal = lookUpRefusal(snapshot, service, names);
  const lastAge = humanDuration(Math.max(1000, Math.min(...recent.map(({ lastAgeMs }) => lastAgeMs))));
  return {
    kind: "connection-refused",
    summary: `its look-ups of ${namesText(names)} are refused`,
    cause: `${refusal.found}; the last query was ${lastAge} ago; this may be intended; ${remedyClauses(refusal)}`,
    command: tsctl("net inspect", serviceName(service)),
  };
}

/**
 * @param tasks those of the service that were read
 * @returns undefined if the list has been changed since, and allows the call now
 */
export function presentRefusal(
  snapshot: ClusterSnapshot,
  service: Service,
  entry: RefusedConnections,
  tasks: readonly SampledTask[],
): ListRefusal | undefined {
  const { peer, taskId } = entry;
  const ingress = [...snapshot.networks.values()].find(({ spec }) => spec?.ingress);
  const isOnIngress = isListed(peer, ingress?.ipam?.configs.map(({ subnet }) => subnet) ?? []);
  const isAttached = service.endpoint?.virtualIps.some(({ networkId }) => networkId === ingress?.id);
  if (isOnIngress && isAttached && service.spec?.annotations?.labels[ALLOW_TO_LABEL] !== undefined) {
    return {
      found: `${peer} is on the ingress network, which no task with ${ALLOW_TO_LABEL} may call`,
      remedy: "call other services over a network that they share",
    };
  }
  const near = tasks.find(({ task }) => task.nodeId === snapshot.tasks.get(taskId)?.nodeId);
  return recordedRefusal(snapshot, service, entry, near?.sample.gateways);
}

function isGoingOn(calls: readonly RefusedCall[]): boolean {
  const count = countOf(calls);
  const isMany = count >= (calls[0]!.protocol === "" ? MIN_PINGS : MIN_REFUSALS);
  return isMany && isRecent({ count, firstAgeMs: firstAgeOf(calls), lastAgeMs: lastAgeOf(calls) });
}

function isRecent({ count, firstAgeMs, lastAgeMs }: Omit<RefusedName, "name">): boolean {
  const intervalMs = (firstAgeMs - lastAgeMs) / Math.max(1, count - 1);
  return lastAgeMs <= Math.max(QUIET_MS, 2 * intervalMs);
}

/** @param calls those to one port @param all those whose destinations the summary counts */
function faultOf(service: Service, calls: readonly RefusedCall[], all = calls): RefusedCalls {
  const byPeer = Map.groupBy(calls, ({ peer }) => peer);
  const [most] = [...byPeer.values()].sort((a, b) => countOf(b) - countOf(a) || lastAgeOf(a) - lastAgeOf(b));
  const { protocol, port, refusal } = most![0]!;
  const host = calledHost(most![0]!);
  const end = protocol ? endText(host, port, protocol) : host;
  const ends = new Set(all.map((call) => `${calledHost(call)} ${call.port}/${call.protocol}`));
  const others = ends.size > 1 ? ` and ${counted(ends.size - 1, "other destination")}` : "";
  const toPort = protocol && all.length > calls.length ? ` to port ${port}` : "";
  const what = counted(countOf(calls), protocol === "tcp" ? "connection" : "packet");
  const lastAge = humanDuration(Math.max(1000, lastAgeOf(calls)));
  return {
    kind: "connection-refused",
    summary: `its outgoing traffic to ${end}${others} is being blocked`,
    cause: `${refusal.found}; tswarm has blocked ${what}${toPort} in the last hour, most recently ${lastAge} ago; this may be intended; ${remedyClauses(refusal)}`,
    command: tsctl("net inspect", serviceName(service)),
    covers: (call) => call.protocol === protocol && call.port === port && byPeer.has(call.address),
  };
}

/** Returns the name or wildcard of the list that has had a refused address, or else that address. */
function calledHost({ peer, listedName }: Pick<Refused, "peer" | "listedName">): string {
  return listedName ?? peer;
}

function countOf(calls: readonly Refused[]): number {
  return calls.reduce((sum, { count }) => sum + count, 0);
}

function firstAgeOf(calls: readonly Refused[]): number {
  return Math.max(...calls.map(({ firstAgeMs }) => firstAgeMs));
}

function lastAgeOf(calls: readonly Refused[]): number {
  return Math.min(...calls.map(({ lastAgeMs }) => lastAgeMs));
}

/** The command comes last, where it is shown apart. */
function remedyClauses({ remedy, command, note }: Pick<ListRefusal, "remedy" | "command" | "note">): string {
  if (command === undefined) return remedy;
  return `${note ? `to allow it for good, ${note.replace(/^also /, "")}; ` : ""}to allow it${note ? " now" : ""}, run "${command}"`;
}
