/**
 * Decides which tracked connections must end when services change, and counts them. All functions are pure.
 *
 * A connection is translated once, with its first packet, and then keeps its destination whatever later rules say. So five kinds
 * become stale:
 * - connections to a destination that was removed
 * - connections to a virtual address or published port that was removed
 * - connections that began while the service had no destination, which would bypass the rules as long as their sender continues
 *   (UDP)
 * - datagrams to a draining destination, whose sender may never stop
 * - connections that an unreachable destination has not answered, whose client would repeat its SYN in vain
 *
 * After its entry is deleted, the next packet of a connection counts as new: UDP moves to another destination, and TCP reaches a
 * destination that does not know the connection and answers with a reset. A repeated SYN opens its connection with
 * another destination. That holds for IPVS too: it schedules a SYN anew when its destination has weight 0, but drops the packet
 * if the old entry is still there (ip_vs_in_hook in net/netfilter/ipvs/ip_vs_core.c).
 */

import { IPS_SEEN_REPLY } from "../native-bindings/conntrack/constants.js";
import { type Family, familyOfAddress } from "./family.js";
import { familyOfPortKey, hasActiveDestination, PROTOCOL_NUMBERS, portKeysOf, portOfKey } from "./frontends.js";
import { type Destination, drains, type VirtualService } from "./load-balancer.js";
import { type ServiceChanges, sameFrontends } from "./service-changes.js";

/** The fields of a tracked connection that matter here. */
export interface Flow {
  /** The addresses and ports of the first packet, before translation. */
  readonly original: {
    /** The transport protocol's number (IPPROTO_*). */
    readonly protocol: number;
    readonly sourcePort?: number;
    readonly destination: string;
    readonly destinationPort?: number;
  };
  /** The source of the answers, which is the destination after translation. */
  readonly reply: { readonly source: string };
  /** IPS_* bits. Without them, a connection counts as answered. */
  readonly status?: number;
}

/** The connections to one virtual address or published port that may continue. */
interface AllowedFlows {
  readonly destinations: ReadonlySet<string>;
  /**
   * Draining destinations, while others take new connections. They keep their TCP connections, but the next UDP datagram goes to
   * another destination.
   */
  readonly drained: ReadonlySet<string>;
  /** The drained destinations that are unreachable. They keep only the connections that they have answered. */
  readonly unreachable: ReadonlySet<string>;
  /** Whether any destination takes new connections. If so, untranslated connections are left over from before. */
  readonly callable: boolean;
  /** The destinations that were removed, have begun to drain or have become unreachable; undefined when they are not known. */
  readonly lost?: readonly string[];
  /** Whether the service may just have begun to accept connections, so that untranslated conntrack entries may be left over. */
  readonly awoken: boolean;
}

/**
 * The rules by which tracked connections are stale. An address or port whose value is undefined was removed, so no translated
 * connection to it may continue.
 */
export interface FlowRules {
  readonly virtual: ReadonlyMap<string, AllowedFlows | undefined>;
  /** Published ports by protocol number and port: `6/80`, or `6/80/ip6`. */
  readonly published: ReadonlyMap<string, AllowedFlows | undefined>;
}

/** Selects the connections to list. All given fields must match. */
export interface FlowQuery {
  /** Set for a published port of IPv6, whose query need not have an address. */
  readonly isIpv6?: true;
  readonly original?: {
    readonly protocol?: number;
    readonly destination?: string;
    readonly destinationPort?: number;
  };
  readonly reply?: { readonly source: string };
}

/** Whether a tracked connection must end. */
export function isStale(flow: Flow, rules: FlowRules): boolean {
  const { destination, protocol } = flow.original;
  let allowed = rules.virtual.get(destination);
  if (!allowed && !rules.virtual.has(destination)) {
    const port = publishedKey(flow);
    if (port === undefined || !rules.published.has(port)) return false;
    allowed = rules.published.get(port);
  }
  if (flow.reply.source === destination) return allowed?.callable ?? false;
  const { source } = flow.reply;
  if (!allowed?.destinations.has(source)) return true;
  if (protocol === PROTOCOL_NUMBERS.udp) return allowed.drained.has(source);
  return allowed.unreachable.has(source) && flow.status !== undefined && (flow.status & IPS_SEEN_REPLY) === 0;
}

function losesOnlyUdp({ drained, unreachable }: AllowedFlows, destination: string): boolean {
  return drained.has(destination) && !unreachable.has(destination);
}

export function isEmpty({ virtual, published }: FlowRules): boolean {
  return virtual.size + published.size === 0;
}

/**
 * Leaves out the virtual addresses that have only lost destinations, and to which the namespace has no connection.
 * @param calledAddresses returns the addresses to which it may have one, or undefined when they are not known; it is asked only if that matters
 */
export function withoutUncalled(rules: FlowRules, calledAddresses: () => ReadonlySet<string> | undefined): FlowRules {
  const candidates = [...rules.virtual].filter(([, allowed]) => allowed?.lost && !allowed.awoken);
  const called = candidates.length > 0 ? calledAddresses() : undefined;
  if (!called) return rules;
  const virtual = new Map(rules.virtual);
  for (const [address] of candidates) if (!called.has(address)) virtual.delete(address);
  return { virtual, published: rules.published };
}

/**
 * Builds queries that together find every connection that {@link isStale} can be true for, and few others. A namespace may have
 * many thousands of connections that a change does not affect, and the kernel filters those out faster.
 */
export function flowQueries({ virtual, published }: FlowRules): FlowQuery[] {
  const queries: FlowQuery[] = [];
  for (const [destination, allowed] of virtual) {
    const original = { destination };
    if (!allowed?.lost) queries.push({ original });
    else {
      for (const source of allowed.lost) {
        // A busy destination has thousands of TCP connections, which all stay while it drains.
        const protocol = losesOnlyUdp(allowed, source) ? { protocol: PROTOCOL_NUMBERS.udp } : {};
        queries.push({ original: { ...original, ...protocol }, reply: { source } });
      }
      if (allowed.awoken) queries.push({ original, reply: { source: destination } });
    }
  }
  for (const [key, allowed] of published) {
    const [protocol, destinationPort] = key.split("/").map(Number);
    const original = { protocol, destinationPort };
    const family = key.endsWith(IPV6_SUFFIX) && ({ isIpv6: true } as const);
    if (!allowed?.lost || allowed.awoken) queries.push({ ...family, original });
    else {
      const lost = allowed.lost.filter((source) => protocol === PROTOCOL_NUMBERS.udp || !losesOnlyUdp(allowed, source));
      for (const source of lost) queries.push({ ...family, original, reply: { source } });
    }
  }
  return queries;
}

export type FlowEnds = Pick<Flow, "original" | "reply">;

/**
 * Counts tracked connections, from one list of them.
 * @returns a function that gives the number of connections from a service to a destination
 */
export function countFlows(flows: readonly FlowEnds[]): (service: VirtualService, destination: string) => number {
  const counts = new Map<string, number>();
  const count = (key: string) => counts.set(key, (counts.get(key) ?? 0) + 1);
  for (const { original, reply } of flows) {
    if (reply.source === original.destination) continue;
    count(`${original.destination}>${reply.source}`);
    count(`${original.protocol}/${original.destinationPort}>${reply.source}`);
  }
  return ({ virtual, published }, destination) => {
    let sum = virtual ? (counts.get(`${virtual.address}>${destination}`) ?? 0) : 0;
    for (const { protocol, port } of published) {
      sum += counts.get(`${PROTOCOL_NUMBERS[protocol]}/${port}>${destination}`) ?? 0;
    }
    return sum;
  };
}

/**
 * The rules after a change from one known list to another. They cover only services that lost a destination, a virtual address or
 * a port, or that had no destination for new connections before.
 */
export function flowRulesOfChanges({ removed, added, changed }: ServiceChanges): FlowRules {
  const rules = new RuleBuilder();
  for (const service of removed) rules.gone(service);
  for (const { before, after } of changed) {
    rules.gone(before);
    const lost = lostDestinations(before, after);
    const awoken = hasActiveDestination(after) && !hasActiveDestination(before);
    if (!sameFrontends(before, after)) rules.keep(after);
    else if (lost.length > 0 || awoken) rules.keep(after, lost, awoken);
    else rules.unchanged(after);
  }
  // A new service whose destinations all drain may have taken them, and their connections, from one that was removed.
  for (const service of added) if (service.destinations.length > 0) rules.keep(service);
  return rules;
}

/**
 * The rules after reading a kernel whose history is unknown. They cover all services, and all other addresses and ports that the
 * kernel had.
 */
export function flowRulesOfResync(
  wanted: readonly VirtualService[],
  addressesFound: Iterable<string>,
  portsFound: Iterable<string>,
): FlowRules {
  const rules = new RuleBuilder();
  for (const address of addressesFound) rules.virtual.set(address, undefined);
  for (const port of portsFound) rules.published.set(numericKey(port), undefined);
  for (const service of wanted) rules.keep(service);
  return rules;
}

/** Collects the rules. Removed addresses and ports are entered first; a service that still exists then overrides its own. */
class RuleBuilder implements FlowRules {
  readonly virtual = new Map<string, AllowedFlows | undefined>();
  readonly published = new Map<string, AllowedFlows | undefined>();

  /** Records the virtual address and the published ports of a service as removed. */
  gone(service: VirtualService): void {
    const { virtual } = service;
    if (virtual && !this.virtual.has(virtual.address)) this.virtual.set(virtual.address, undefined);
    for (const key of numericKeysOf(service)) {
      if (!this.published.has(key)) this.published.set(key, undefined);
    }
  }

  /** Records a service that exists after the change, with the destinations that its connections may keep. */
  keep(service: VirtualService, lost?: readonly string[], awoken = true): void {
    const allowed: AllowedFlows = {
      ...backendsOf(service),
      awoken,
      ...(lost ? { lost } : {}),
    };
    if (service.virtual) this.virtual.set(service.virtual.address, allowed);
    for (const key of numericKeysOf(service)) this.published.set(key, allowed);
  }

  /**
   * Skips a service whose connections are as they should be, unless another service left connections behind at its address or
   * port.
   */
  unchanged(service: VirtualService): void {
    const { virtual } = service;
    if (virtual && this.virtual.get(virtual.address) === undefined) this.virtual.delete(virtual.address);
    for (const key of numericKeysOf(service)) {
      if (this.published.get(key) === undefined) this.published.delete(key);
    }
  }
}

type Backends = Omit<AllowedFlows, "lost" | "awoken">;

/** Namespaces share their lists of destinations, so each list is read once for all of them. */
const backendsByList = new WeakMap<object, Backends>();

function backendsOf(service: VirtualService): Backends {
  const { destinations } = service;
  const known = backendsByList.get(destinations);
  if (known) return known;
  const callable = hasActiveDestination(service);
  const addressesOf = (some: readonly Destination[]) => new Set(some.map(({ address }) => address));
  // While no destination takes new connections, waiting is a client's best chance.
  const drained = callable ? destinations.filter(drains) : [];
  const unreachable = addressesOf(drained.filter(({ isUnreachable }) => isUnreachable));
  const backends = { destinations: addressesOf(destinations), drained: addressesOf(drained), unreachable, callable };
  backendsByList.set(destinations, backends);
  return backends;
}

/** The destinations that may keep fewer connections after a change than before it. */
function lostDestinations(before: VirtualService, after: VirtualService): string[] {
  const old = backendsOf(before);
  const now = backendsOf(after);
  const isLost = (address: string) =>
    !now.destinations.has(address) ||
    (now.drained.has(address) && !old.drained.has(address)) ||
    (now.unreachable.has(address) && !old.unreachable.has(address));
  return [...old.destinations].filter(isLost);
}

/** Converts `tcp/80` to the form with the protocol's number, which tracked connections carry. */
function numericKey(key: string): string {
  const { protocol, port } = portOfKey(key);
  return flowKey(PROTOCOL_NUMBERS[protocol], port, familyOfPortKey(key));
}

function numericKeysOf(service: VirtualService): string[] {
  return portKeysOf(service).map(numericKey);
}

const IPV6_SUFFIX = "/ip6";

function flowKey(protocol: number, port: number | undefined, family: Family): string {
  return `${protocol}/${port}${family === "ip6" ? IPV6_SUFFIX : ""}`;
}

const PROTOCOLS_WITH_PORTS: ReadonlySet<number> = new Set(Object.values(PROTOCOL_NUMBERS));

function publishedKey({ original: { protocol, destination, destinationPort } }: Flow): string | undefined {
  return PROTOCOLS_WITH_PORTS.has(protocol)
    ? flowKey(protocol, destinationPort, familyOfAddress(destination))
    : undefined;
}
