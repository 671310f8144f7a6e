/** Chooses between the relay's rows and those from gossip, in a cluster that has nodes of Docker. The module is pure. */
import { EndpointState } from "../../api/generated/tswarm/v1/link.js";
import type { ClusterView, Endpoint, ServiceRow, TaskRow } from "../cluster-view.js";
import { serviceKey } from "../network/rows/row-table.js";

export interface GossipedRows {
  readonly rows: readonly TaskRow[];
  /** The members that have no rows but these. */
  readonly knownNodeIds: ReadonlySet<string>;
}

export type Rows = Pick<ClusterView, "endpoints" | "services">;

export interface RowSources {
  /** This node's own rows. */
  readonly own: readonly TaskRow[];
  /** The relay's rows; undefined while it does not deliver them. */
  readonly relayed: Rows | undefined;
  readonly gossiped: GossipedRows;
  /** What the relay delivered last, or an earlier run has saved, as far as nothing has replaced it. */
  readonly old: Rows;
}

/** Docker's rows come from gossip. All others come from the relay while there is one, since only the managers check what a node claims. */
export function mergeRows({ own, relayed, gossiped, old }: RowSources): Rows {
  const usable = relayed ? gossiped.rows.filter(({ endpoint }) => endpoint.isDocker) : gossiped.rows;
  const endpoints = new Map(old.endpoints);
  for (const { endpoint } of [...usable, ...own]) endpoints.set(endpoint.id, endpoint);
  for (const [id, endpoint] of relayed?.endpoints ?? []) endpoints.set(id, endpoint);
  return { endpoints, services: relayed?.services ?? new Map([...old.services, ...servicesOf([...own, ...usable])]) };
}

/** Returns the old rows that gossip has nothing to say about. The others must not return when gossip withdraws its own. */
export function unreplaced(old: Rows, own: readonly TaskRow[], { rows, knownNodeIds }: GossipedRows): Rows {
  if (old.endpoints.size + old.services.size === 0) return old;
  const endpoints = new Map([...old.endpoints].filter(([, { nodeId }]) => !knownNodeIds.has(nodeId)));
  const services = new Map(old.services);
  for (const { endpoint, service } of [...own, ...rows]) {
    endpoints.delete(endpoint.id);
    if (service) services.delete(serviceKey(service));
  }
  return { endpoints, services };
}

/** Without a manager, a service is what its tasks say. One that was removed and created anew takes its name from the tasks that still drain. */
function servicesOf(rows: readonly TaskRow[]): ReadonlyMap<string, ServiceRow> {
  const services = new Map<string, ServiceRow>();
  const names = new Set<string>();
  for (const { service } of rows.toSorted((a, b) => precedence(a.endpoint, b.endpoint))) {
    if (!service) continue;
    const name = `${service.name}/${service.networkId}`;
    if (names.has(name) || services.has(serviceKey(service))) continue;
    names.add(name);
    services.set(serviceKey(service), service);
  }
  return services;
}

/** An active task comes first, then one of our nodes, which know settings that Docker's do not, and then the newer. */
function precedence(a: Endpoint, b: Endpoint): number {
  const rank = ({ state, isDocker }: Endpoint) =>
    (state === EndpointState.ENDPOINT_ACTIVE ? 0 : 2) + (isDocker ? 1 : 0);
  return rank(a) - rank(b) || b.revision - a.revision;
}
