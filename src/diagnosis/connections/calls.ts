/** Sums up the samples of a service's tasks: where it listens, who calls it, and what it calls. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { MissedName } from "../../api/generated/tswarm/v1/network_report.js";
import type { SocketCounters, TaskFlow, TaskListener } from "../../api/generated/tswarm/v1/task_traffic.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { scopeOf } from "../../model/network/address.js";
import { bracketed } from "../../model/ports/host-address.js";
import { hasEnded } from "../../model/task-states.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { missedNamesOf } from "../network/service-names.js";
import { type Peer, type PeerFinder, servicePeer } from "./peers.js";
import type { SampledTask } from "./survey.js";

export const FAILURES = ["refused", "unanswered", "unreachable", "stalled", "reset"] as const;
const COUNTS = ["open", "closed", ...FAILURES] as const;
/** A name that was missed longer ago says little about now. */
const MISSED_WITHIN_MS = 300_000;

/** The connections from one party to one port of another. */
export interface Call extends Record<(typeof COUNTS)[number], number> {
  readonly from: Peer;
  readonly to: Peer;
  /** Whether the service whose tasks were read is the one that is called. */
  readonly isIncoming: boolean;
  readonly protocol: string;
  readonly port: number;
  /** The address that the other party has in them, and the task that has seen it: the pair with the most failures. */
  readonly address: string;
  readonly seenBy: SampledTask;
}

/** @returns those with failures first, then by their number of connections */
export function callsOf(service: Service, tasks: readonly SampledTask[], peerOf: PeerFinder): readonly Call[] {
  const own = servicePeer(service);
  const calls = new Map<string, Call>();
  const flows = tasks.flatMap((seenBy) => seenBy.sample.flows.map((flow) => ({ seenBy, flow })));
  for (const { seenBy, flow } of flows.sort((a, b) => gravity(b.flow) - gravity(a.flow))) {
    const peer = peerOf(flow.peer, seenBy.task.nodeId, seenBy.sample.gateways);
    // The samples have both ends of these.
    if (flow.isIncoming && (peer.kind === "localhost" || peer.service === service)) continue;
    const [from, to] = flow.isIncoming ? [peer, own] : [own, peer];
    const { isIncoming, protocol, port } = flow;
    const none = { open: 0, closed: 0, refused: 0, unanswered: 0, unreachable: 0, stalled: 0, reset: 0 };
    const key = JSON.stringify([from.kind, from.name, to.kind, to.name, protocol, port]);
    const call = getOrAdd(calls, key, () => ({
      from,
      to,
      isIncoming,
      protocol,
      port,
      address: flow.peer,
      seenBy,
      ...none,
    }));
    for (const count of COUNTS) call[count] += flow[count];
  }
  const failed = (call: Call): number => FAILURES.reduce((sum, count) => sum + call[count], 0);
  return [...calls.values()].sort((a, b) => failed(b) - failed(a) || working(b) - working(a));
}

/** A connection that has not opened counts for more than any number that stall, and one that was reset for nothing. */
function gravity({ refused, unanswered, unreachable, stalled }: TaskFlow): number {
  return refused + unanswered + unreachable + stalled / (stalled + 1);
}

export function working({ open, closed }: Pick<Call, "open" | "closed">): number {
  return open + closed;
}

/** Returns each listener once, with the longest queue and the sum of the drops that any tasks have. */
export function listenersOf(tasks: readonly SampledTask[]): readonly TaskListener[] {
  const found = new Map<string, TaskListener>();
  for (const one of tasks.flatMap(({ sample }) => sample.listeners)) {
    const { queued = 0, drops = 0 } = found.get(listenerText(one)) ?? {};
    found.set(listenerText(one), { ...one, queued: Math.max(queued, one.queued), drops: drops + one.drops });
  }
  return [...found.values()].sort((a, b) => a.protocol.localeCompare(b.protocol) || a.port - b.port);
}

export function isOnLoopback({ address }: TaskListener): boolean {
  return scopeOf(address) === "host";
}

/** Writes "0.0.0.0:80", or "[::]:53/udp". */
export function listenerText({ address, port, protocol }: TaskListener): string {
  return endText(address, port, protocol);
}

/** @param host a name or an address */
export function endText(host: string, port: number, protocol = "tcp"): string {
  return `${bracketed(host)}:${port}${protocol === "tcp" ? "" : `/${protocol}`}`;
}

export function totalOf(
  tasks: readonly SampledTask[],
  counter: keyof SocketCounters,
  span: "totals" | "recent" = "totals",
): number {
  return tasks.reduce((sum, { sample }) => sum + (sample[span]?.[counter] ?? 0), 0);
}

/** Returns the names that the service's present version has lately looked up in vain, each once, the most frequent first. */
export function missedBy(snapshot: ClusterSnapshot, service: Service): readonly MissedName[] {
  const names = new Map<string, MissedName>();
  for (const miss of missedNamesOf(snapshot)) {
    const task = miss.serviceId === service.id ? snapshot.tasks.get(miss.taskId) : undefined;
    const isPresent = task && (!hasEnded(task) || task.specVersion?.index === service.specVersion?.index);
    if (!isPresent || miss.lastAgeMs > MISSED_WITHIN_MS) continue;
    const { count = 0, lastAgeMs = miss.lastAgeMs } = names.get(miss.name) ?? {};
    names.set(miss.name, { ...miss, count: count + miss.count, lastAgeMs: Math.min(lastAgeMs, miss.lastAgeMs) });
  }
  return [...names.values()].sort((a, b) => b.count - a.count);
}
