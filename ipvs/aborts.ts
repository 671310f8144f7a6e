/**
 * Aborts the connections of a namespace's own programs to backends that go. Otherwise a connection is reset only with its next packet, so a client that
 * waits for an answer would wait for ever, and the backend would keep its end open.
 */
import { endTcpSockets, type TcpEnds } from "../native-bindings/socket-diagnostics.js";
import { listFlows } from "./connection-table.js";
import { familyOfAddress } from "./family.js";
import { PROTOCOL_NUMBERS } from "./frontends.js";
import { KernelSockets } from "./kernel-sockets.js";
import type { Destination, LoadBalancer, VirtualService } from "./load-balancer.js";
import { serviceChanges } from "./service-changes.js";
import { DESTINATIONS_MAX } from "./validation.js";

/** The errors of a kernel that cannot list sockets, or cannot end them. */
const UNSUPPORTED = ["EPROTONOSUPPORT", "ENOENT", "ENOTSUP"];

/** The backends whose connections are aborted, by the virtual address that leads to them. */
export type Aborts = ReadonlyMap<string, readonly Destination[]>;

export function planAborts(before: readonly VirtualService[], wanted: readonly VirtualService[]): Aborts {
  const aborts = new Map<string, readonly Destination[]>();
  for (const { before: old, after } of serviceChanges(before, wanted).changed) {
    const lost = old.destinations.filter(
      ({ address, abortsClients }) => abortsClients && !after.destinations.some((one) => one.address === address),
    );
    if (after.virtual && lost.length > 0) aborts.set(after.virtual.address, lost);
  }
  return aborts;
}

/**
 * Applies a list of services as {@link LoadBalancer.apply} does. The thread must be in the balancer's namespace.
 * @param before the list that was applied last
 * @returns the number of objects written and connections ended
 */
export function applyWithAborts(
  balancer: LoadBalancer,
  before: readonly VirtualService[],
  wanted: readonly VirtualService[],
): number {
  const aborts = planAborts(before, wanted);
  if (aborts.size === 0) return balancer.apply(wanted).changed;
  // The backends drain first, so that the resets still reach them, and a client that connects again at once does not.
  let { changed } = balancer.apply(wanted.map((service) => withDraining(service, aborts)));
  try {
    changed += abortClients(aborts);
  } finally {
    changed += balancer.apply(wanted).changed;
  }
  return changed;
}

function withDraining(service: VirtualService, aborts: Aborts): VirtualService {
  const draining = aborts.get(service.virtual?.address ?? "")?.map(({ address }) => ({ address, weight: 0 }));
  if (!draining) return service;
  return { ...service, destinations: [...service.destinations, ...draining].slice(0, DESTINATIONS_MAX) };
}

function abortClients(aborts: Aborts): number {
  using kernel = new KernelSockets();
  const lost = listFlows(new Set([...aborts.keys()].map(familyOfAddress)), kernel).filter(
    ({ original, reply }) =>
      original.protocol === PROTOCOL_NUMBERS.tcp &&
      aborts.get(original.destination)?.some(({ address }) => address === reply.source),
  );
  if (lost.length === 0) return 0;
  const keys = new Set(lost.map(({ original }) => endsKey(original)));
  return abortSockets((ends) => keys.has(endsKey(ends)));
}

export function endsKey({ sourcePort, destination, destinationPort }: Partial<TcpEnds>): string {
  return `${sourcePort} ${destination} ${destinationPort}`;
}

/** Ends some TCP connections of the thread's namespace, where the kernel can. @returns their number */
export function abortSockets(matches: (ends: TcpEnds) => boolean): number {
  try {
    return endTcpSockets(matches);
  } catch (error) {
    if (!UNSUPPORTED.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    return 0;
  }
}
