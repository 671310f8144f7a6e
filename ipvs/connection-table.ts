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
 * The most queries that are worth their cost. Each query walks the kernel's whole table, so with more of them one unfiltered list
 * is cheaper. The kernel cannot filter by IPv6 addresses, so for IPv6 one list is always better.
 */
const QUERIES_MAX: Readonly<Record<Family, number>> = { ip: 16, ip6: 0 };

const COUNT_FILE = "/proc/sys/net/netfilter/nf_conntrack_count";

/**
 * Whether the thread's namespace tracks any connection. The kernel keeps the entries of all namespaces in one table, so a list
 * costs a walk over it even for a namespace without any. Asking first makes a hundred idle sandboxes cheap.
 */
export function tracksConnections(): boolean {
  try {
    return readFileSync(COUNT_FILE, "utf8").trim() !== "0";
  } catch (error) {
    // The kernel lacks this setting, so only a list can tell.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return true;
    throw error;
  }
}

/**
 * Deletes the tracked connections that are stale by the rules.
 * @param kernel gives the connection table, which is opened only when there is something to read
 * @returns the number of deleted connections
 */
export function endStaleFlows(rules: FlowRules, kernel: { readonly connections: ConnectionTable }): number {
  if (isEmpty(rules) || !tracksConnections()) return 0;
  const queries = flowQueries(rules);
  const lists = FAMILIES.flatMap((family): readonly ConnectionFilter[] => {
    const own = queries.filter((query) => familyOfQuery(query) === family);
    return own.length > QUERIES_MAX[family] ? [{ family: AF[family] }] : own;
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
