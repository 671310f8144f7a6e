/** Ends and counts the connections that the host has sent straight to its tasks. The thread must be in its namespace. */
import { tracksConnections } from "../../../../ipvs/connection-table.js";
import { AF, type Family, kernelFamilies } from "../../../../ipvs/family.js";
import { IPPROTO_TCP, IPS_DST_NAT } from "../../../../native-bindings/conntrack/constants.js";
import { type ConntrackEntry, ConntrackSocket } from "../../../../native-bindings/conntrack/index.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import type { DirectPath, DirectPaths } from "./direct-paths.js";

/** The connections from the host to these ports of a task's gateway address. */
export interface DirectTarget {
  readonly family: Family;
  readonly address: string;
  readonly ports: readonly number[];
}

/** Returns the targets whose connections have to end. The function is pure. */
export function lostTargets(before: DirectPaths, after: DirectPaths): readonly DirectTarget[] {
  return [...before].flatMap(([id, old]) => {
    const now = after.get(id);
    if (now === old) return [];
    const published = new Set(now && portsWithConnections(now));
    return [...old.kept].flatMap(([key, address]) => {
      const isKept = now?.kept.get(key) === address;
      const ports = portsWithConnections(old).filter((port) => !isKept || !published.has(port));
      return ports.length > 0 ? { family: old.family, address, ports } : [];
    });
  });
}

function portsWithConnections({ ports, closedPorts = [] }: DirectPath): readonly number[] {
  return [...ports, ...closedPorts].map(({ port }) => port);
}

/**
 * Returns the targets that an earlier run may have lost, which are all that no path keeps. The function is pure.
 * @param addresses the IPv4 gateway addresses of that run's tasks, without those that have ports in host mode alone
 */
export function unkeptTargets(
  addresses: readonly string[],
  ports: readonly number[],
  paths: DirectPaths,
): readonly DirectTarget[] {
  const kept = new Set([...paths.values()].flatMap((path) => [...path.kept.values()]));
  return addresses
    .flatMap((address) => [
      { family: "ip", address, ports } as const,
      { family: "ip6", address: pairedIpv6(address), ports } as const,
    ])
    .filter(({ address }) => ports.length > 0 && !kept.has(address));
}

/** Deletes their conntrack entries. The next packet of a client then reaches another task, which resets it. */
export function endDirectFlows(targets: readonly DirectTarget[]): void {
  if (targets.length === 0 || !tracksConnections()) return;
  using socket = ConntrackSocket.open();
  for (const family of kernelFamilies()) {
    const own = targets.filter((target) => target.family === family);
    if (own.length === 0) continue;
    const portsOf = new Map(own.map(({ address, ports }) => [address, new Set(ports)]));
    const isLost = ({ original, reply, status }: ConntrackEntry): boolean =>
      (status & IPS_DST_NAT) !== 0 &&
      original.protocol === IPPROTO_TCP &&
      original.destinationPort === reply.sourcePort &&
      portsOf.get(reply.source)?.has(reply.sourcePort!) === true;
    // Each query walks the kernel's whole table.
    const reply = { protocol: IPPROTO_TCP, ...(own.length === 1 && { source: own[0]!.address }) };
    socket.deleteMatching(isLost, { family: AF[family], reply });
  }
}

/** Counts the host's translated TCP connections, by "ADDRESS PORT": where they lead, and what their clients have called. */
export function countDirectFlows(): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  using socket = ConntrackSocket.open();
  socket.scan(({ original, reply }) => {
    if (original.protocol !== IPPROTO_TCP || original.destination === reply.source) return;
    const key = `${reply.source} ${original.destinationPort}`;
    counts.set(key, (counts.get(key) ?? 0) + 1);
  });
  return counts;
}
