/** Reads and deletes the connections that the kernel tracks in one namespace, as far as the drivers need it. */
import { readFileSync } from "node:fs";
import { AF, FAMILIES, type Family, familyOfAddress } from "./family.js";
import { type Flow, type FlowQuery, type FlowRules, flowQueries, isEmpty, isStale } from "./flows.js";

/** The tracked connections of the namespace in which the table was opened: the part of ConntrackSocket that is used here. */
export interface ConnectionTable {
  entries(filter: ConnectionFilter): Flow[];
  /** Deletes the matching connections, and lists them again to find those that were added meanwhile. */
  deleteMatching(matches: (flow: Flow) => boolean, filter: ConnectionFilter): { readonly deleted: number };
}

/** Selects connections of one address family, AF_INET when absent. All given fields must match. */
interface ConnectionFilter extends FlowQuery {
  readonly family?: number;
}

/**
 * Each query walks the kernel's whole table, which takes about as long as reading this many connections. So several queries are better than one
 * unfiltered list only in a busy namespace.
 */
const CONNECTIONS_PER_WALK = 1000;
/** The most queries that are worth their cost in any namespace. The kernel cannot filter by IPv6 addresses. */
const QUERIES_MAX: Readonly<Record<Family, number>> = { ip: 16, ip6: 0 };

const COUNT_FILE = "/proc/sys/net/netfilter/nf_conntrack_count";

/**
 * Whether the thread's namespace tracks any connection. The kernel keeps the entries of all namespaces in one table, so a list
 * costs a walk over it even for a namespace without any. Asking first makes a hundred idle sandboxes cheap.
 */
export function tracksConnections(): boolean {
  return countConnections() > 0;
}

function countConnections(): number {
  try {
    return Number(readFileSync(COUNT_FILE, "utf8"));
  } catch (error) {
    // The kernel lacks this setting, so only a list can tell.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return Number.POSITIVE_INFINITY;
    throw error;
  }
}

/**
 * Deletes the tracked connections that are stale by the rules.
 * @param kernel gives the connection table, which is opened only when there is something to read
 * @returns the number of deleted connections
 */
export function endStaleFlows(rules: FlowRules, kernel: { readonly connections: ConnectionTable }): number {
  const count = isEmpty(rules) ? 0 : countConnections();
  if (count === 0) return 0;
  const queries = flowQueries(rules);
  const lists = FAMILIES.flatMap((family): readonly ConnectionFilter[] => {
    const own = queries.filter((query) => familyOfQuery(query) === family);
    const most = Math.min(QUERIES_MAX[family], 1 + count / CONNECTIONS_PER_WALK);
    return own.length > most ? [{ family: AF[family] }] : own;
  });
  const stale = (flow: Flow) => isStale(flow, rules);
  return lists.reduce((sum, query) => sum + kernel.connections.deleteMatching(stale, query).deleted, 0);
}

/** Lists the tracked connections of the given address families. */
export function listFlows(families: Iterable<Family>, kernel: { readonly connections: ConnectionTable }): Flow[] {
  if (!tracksConnections()) return [];
  return [...families].flatMap((family) => kernel.connections.entries({ family: AF[family] }));
}

function familyOfQuery({ original, isIpv6 }: FlowQuery): Family {
  return isIpv6 ? "ip6" : familyOfAddress(original?.destination ?? "");
}
