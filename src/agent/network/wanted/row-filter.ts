/** Keeps all rows that a node has received, and passes on those that are usable: see {@link ./usable-rows.ts}. */
import { isDeepStrictEqual } from "node:util";
import type { RowUpdate } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint, ServiceRow } from "../../cluster-view.js";
import type { NetworkFacts } from "../network-facts.js";
import { RowTable, serviceKey } from "../rows/row-table.js";
import { type RowContext, usableRows } from "./usable-rows.js";

/** The limit on the lines kept for a network, since all of them are logged. */
const MAX_IGNORED = 10;

export class RowFilter {
  readonly #node: Omit<RowContext, "network">;
  readonly #received = new RowTable();
  /** The networks whose rows have to be chosen again. */
  readonly #stale = new Set<string>();
  readonly #ignored = new Map<string, readonly string[]>();

  constructor({ nodeId, tunnelAddress }: Omit<RowContext, "network">) {
    this.#node = { nodeId, tunnelAddress };
  }

  get isStale(): boolean {
    return this.#stale.size > 0;
  }

  /** One line for each row, or part of a row, that is left out at present. */
  get ignored(): readonly string[] {
    return [...this.#ignored.values()].flat();
  }

  take(update: RowUpdate): void {
    const isOwn = ({ nodeId, isDocker }: Endpoint) => nodeId === this.#node.nodeId && !isDocker;
    for (const networkId of this.#received.apply(update, isOwn).networkIds) this.#stale.add(networkId);
  }

  /** Must be called when the node has learned a network's subnet. */
  reconsider(networkId: string): void {
    this.#stale.add(networkId);
  }

  /** Returns the update that brings a table to the usable rows. @param table has had all earlier results applied */
  settle(table: RowTable, networks: ReadonlyMap<string, NetworkFacts>): RowUpdate {
    const endpoints: Endpoint[] = [];
    const services: ServiceRow[] = [];
    const removedEndpointIds: string[] = [];
    const removedServices: ServiceRow[] = [];
    for (const networkId of this.#stale) {
      const network = networks.get(networkId);
      const received = {
        endpoints: [...this.#received.endpointsOf(networkId).values()],
        services: [...this.#received.servicesOf(networkId).values()],
      };
      const usable = usableRows(received, { ...this.#node, network });
      const ofEndpoints = difference(table.endpointsOf(networkId), usable.endpoints, ({ id }) => id);
      const ofServices = difference(table.servicesOf(networkId), usable.services, serviceKey);
      for (const row of ofEndpoints.added) endpoints.push(row);
      for (const { id } of ofEndpoints.removed) removedEndpointIds.push(id);
      for (const row of ofServices.added) services.push(row);
      for (const row of ofServices.removed) removedServices.push(row);
      const lines = usable.ignored
        .slice(0, MAX_IGNORED)
        .map((line) => `on network "${network?.name ?? networkId}", this node ignores ${line}`);
      if (lines.length > 0) this.#ignored.set(networkId, lines);
      else this.#ignored.delete(networkId);
    }
    this.#stale.clear();
    const { revision } = this.#received;
    return { revision, complete: false, endpoints, services, removedEndpointIds, removedServices };
  }
}

/** A changed row is both removed and added, because a table ignores a row whose revision it knows. */
function difference<Row>(
  before: ReadonlyMap<string, Row>,
  after: readonly Row[],
  keyOf: (row: Row) => string,
): { readonly added: readonly Row[]; readonly removed: Iterable<Row> } {
  const removed = new Map(before);
  const added = after.filter((row) => {
    const known = before.get(keyOf(row));
    const isSame = known === row || isDeepStrictEqual(known, row);
    if (isSame) removed.delete(keyOf(row));
    return !isSame;
  });
  return { added, removed: removed.values() };
}
