/**
 * The relay's rows together with those from gossip, while the cluster has nodes of Docker. In any other cluster it passes the relay's rows on
 * as they are.
 */
import { isDeepStrictEqual } from "node:util";
import type { RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { ClusterView, Endpoint, EndpointDirectory, TaskRow } from "../cluster-view.js";
import { type GossipedRows, mergeRows, type Rows, unreplaced } from "./merged-rows.js";
import type { RelayDirectory } from "./relay-directory.js";

/** The exchange of rows by gossip. */
export interface RowGossip {
  /** Whether this node and all that it should hear from have each other's rows. */
  readonly isInSync: boolean;
  /** Starts or ends the exchange. */
  setWanted(isWanted: boolean): void;
  /** Sets this node's networks and rows. */
  setOwn(networkIds: ReadonlySet<string>, rows: readonly TaskRow[]): void;
  rows(): GossipedRows;
  /** Resolves when the other nodes can be taken to have applied a row, since gossip has no acknowledgements. */
  spread(row: Endpoint, deadlineMs: number): Promise<"applied" | "deadline">;
  /** Calls `listener` when {@link rows} or {@link isInSync} may have changed. */
  onChange(listener: () => void): void;
}

export interface MergedDirectoryOptions {
  readonly nodeId: string;
  /** A directory that has no rows yet. */
  readonly relay: RelayDirectory;
  readonly gossip: RowGossip;
  /** Returns the service of one of this node's rows, as its task knows it. */
  readonly serviceOf: (row: Endpoint) => TaskRow["service"];
  /** Returns the milliseconds of a monotonic clock. */
  readonly now: () => number;
}

interface OldRows {
  readonly rows: Rows;
  readonly sinceMs: number;
}

/** How long old rows are used although gossip does not confirm them. Their agent may be restarting, or the managers electing a leader. */
const OLD_ROWS_MS = 30_000;
const NO_ROWS: Rows = { endpoints: new Map(), services: new Map() };

export class MergedDirectory implements EndpointDirectory {
  readonly #options: MergedDirectoryOptions;
  readonly #listeners = new Set<(update: RowUpdate) => void>();
  #networkIds: ReadonlySet<string> = new Set();
  /** Undefined while the cluster has no nodes of Docker. */
  #merged: Rows | undefined;
  #own = new Map<string, TaskRow>();
  /** What the relay had delivered when it stopped; undefined while it delivers. */
  #lastRelayed: OldRows | undefined;
  /** The rows of Docker's nodes that an earlier run has saved, until gossip has caught up. */
  #saved: OldRows | undefined;

  constructor(options: MergedDirectoryOptions) {
    this.#options = options;
    const { relay, gossip } = options;
    relay.onChange((update) => (this.#merged ? this.#refresh(update.revision) : this.#notify(update)));
    relay.onStanding(() => this.#standingChanged());
    gossip.onChange(() => this.#refresh());
  }

  /** Whether the cluster has nodes of Docker, as far as this node knows. */
  get isMixed(): boolean {
    return this.#merged !== undefined;
  }

  /** Whether the view has the rows of all other nodes. */
  get isComplete(): boolean {
    const { relay, gossip } = this.#options;
    return this.#merged ? gossip.isInSync : relay.isComplete;
  }

  subscribe(networkIds: ReadonlySet<string>): void {
    this.#networkIds = networkIds;
    this.#options.relay.subscribe(networkIds);
    this.#refresh();
  }

  async publish(endpoint: Endpoint, deadlineMs: number): Promise<"applied" | "deadline"> {
    const { relay, gossip } = this.#options;
    const relayed = relay.publish(endpoint, deadlineMs);
    if (!this.#merged) return relayed;
    const outcomes = await Promise.all([gossip.spread(endpoint, deadlineMs), relay.isComplete ? relayed : undefined]);
    return outcomes.includes("deadline") ? "deadline" : "applied";
  }

  withdraw(endpointId: string): void {
    this.#options.relay.withdraw(endpointId);
  }

  applied(revision: number): void {
    this.#options.relay.applied(revision);
  }

  restore(rows: RowUpdate): void {
    const { relay, now } = this.#options;
    const ofDocker = rows.endpoints.filter(({ isDocker }) => isDocker);
    relay.restore({ ...rows, endpoints: rows.endpoints.filter(({ isDocker }) => !isDocker) });
    if (ofDocker.length === 0) return;
    this.#saved = { rows: { ...NO_ROWS, endpoints: new Map(ofDocker.map((row) => [row.id, row])) }, sinceMs: now() };
    relay.metDocker();
  }

  snapshot(): RowUpdate {
    const { endpoints, services } = this.view();
    return { ...this.#options.relay.snapshot(), endpoints: [...endpoints.values()], services: [...services.values()] };
  }

  view(): ClusterView {
    const relayed = this.#options.relay.view();
    return this.#merged ? { ...this.#merged, revision: relayed.revision } : relayed;
  }

  onChange(listener: (update: RowUpdate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #standingChanged(): void {
    const { relay, gossip } = this.#options;
    if (!this.#merged && relay.dockerNodes?.length !== 0) {
      this.#merged = copyOf(relay.view());
      gossip.setWanted(true);
    }
    this.#refresh();
  }

  /** @param revision that of the relay's update, which listeners acknowledge */
  #refresh(revision = 0): void {
    const { relay, gossip } = this.#options;
    const before = this.#merged;
    if (!before) return;
    if (relay.isComplete && relay.dockerNodes?.length === 0) {
      this.#merged = undefined;
      this.#lastRelayed = undefined;
      this.#saved = undefined;
      this.#own.clear();
      gossip.setWanted(false);
    } else this.#merged = this.#merge();
    const update = difference(before, this.view());
    if (revision > 0 || Object.values(update).some(({ length }) => length > 0))
      this.#notify({ ...update, revision, complete: false });
  }

  #merge(): Rows {
    const { relay, gossip } = this.#options;
    const own = this.#ownRows();
    gossip.setOwn(this.#networkIds, own);
    const gossiped = gossip.rows();
    const relayed = relay.isComplete ? copyOf(relay.view()) : undefined;
    return mergeRows({ own, relayed, gossiped, old: this.#oldRows(own, gossiped) });
  }

  /** A task that the managers have withdrawn is unknown while it drains, so a row keeps the service that it had. */
  #ownRows(): readonly TaskRow[] {
    const { nodeId, relay, serviceOf } = this.#options;
    const own = new Map<string, TaskRow>();
    for (const endpoint of relay.view().endpoints.values()) {
      if (endpoint.nodeId !== nodeId) continue;
      const before = this.#own.get(endpoint.id);
      const service = before?.service ?? (endpoint.serviceId === "" ? undefined : serviceOf(endpoint));
      own.set(
        endpoint.id,
        before?.endpoint === endpoint && before.service === service ? before : { endpoint, service },
      );
    }
    this.#own = own;
    return [...own.values()];
  }

  #oldRows(own: readonly TaskRow[], gossiped: GossipedRows): Rows {
    const { nodeId, relay, gossip, now } = this.#options;
    const remaining = ({ rows, sinceMs }: OldRows, mayExpire: boolean): OldRows => {
      const isExpired = mayExpire && now() - sinceMs > OLD_ROWS_MS;
      return { rows: isExpired ? NO_ROWS : unreplaced(rows, own, gossiped), sinceMs };
    };
    this.#saved = this.#saved && !gossip.isInSync ? remaining(this.#saved, true) : undefined;
    if (relay.isComplete) this.#lastRelayed = undefined;
    else {
      this.#lastRelayed ??= { rows: copyOf(relay.view(), nodeId), sinceMs: now() };
      // A node that hears nobody has nothing better.
      this.#lastRelayed = remaining(this.#lastRelayed, gossiped.knownNodeIds.size > 0);
    }
    const { endpoints, services } = this.#lastRelayed?.rows ?? NO_ROWS;
    return { endpoints: new Map([...endpoints, ...(this.#saved?.rows.endpoints ?? [])]), services };
  }

  #notify(update: RowUpdate): void {
    for (const listener of this.#listeners) listener(update);
  }
}

/** @param withoutNodeId a node whose rows are left out */
function copyOf({ endpoints, services }: Rows, withoutNodeId?: string): Rows {
  const kept = [...endpoints].filter(([, { nodeId }]) => nodeId !== withoutNodeId);
  return { endpoints: new Map(kept), services: new Map(services) };
}

function difference(before: Rows, after: Rows): Omit<RowUpdate, "revision" | "complete"> {
  const changed = <Row>(from: ReadonlyMap<string, Row>, to: ReadonlyMap<string, Row>) =>
    [...to]
      .filter(([key, row]) => row !== from.get(key) && !isDeepStrictEqual(row, from.get(key)))
      .map(([, row]) => row);
  const endpoints = changed(before.endpoints, after.endpoints);
  // Listeners take a row that is not newer only if the same update removes the earlier one.
  const notNewer = endpoints.filter(({ id, revision }) => revision <= (before.endpoints.get(id)?.revision ?? -1));
  const gone = [...before.endpoints.values()].filter(({ id }) => !after.endpoints.has(id));
  return {
    endpoints,
    removedEndpointIds: [...gone, ...notNewer].map(({ id }) => id),
    services: changed(before.services, after.services),
    removedServices: [...before.services]
      .filter(([key]) => !after.services.has(key))
      .map(([, { serviceId, networkId }]) => ({ serviceId, networkId })),
  };
}
