/**
 * A directory's rows with what this node has learned without the managers: newer states from their owners, and which nodes it cannot reach. An amendment
 * may change or hide a row, and never adds one.
 */
import type { RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { ClusterView, Endpoint, EndpointDirectory } from "../cluster-view.js";

/** Returns a row as this node should use it; undefined when its endpoint is gone. */
export type Amend = (row: Endpoint) => Endpoint | undefined;

export class AmendedDirectory implements EndpointDirectory {
  readonly #relay: Required<EndpointDirectory>;
  readonly #amend: Amend;
  readonly #snapshot: (() => RowUpdate) | undefined;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #listeners = new Set<(update: RowUpdate) => void>();

  /**
   * @param relay a directory that has no rows yet
   * @param snapshot returns what the next run should find, if not the amended rows
   */
  constructor(relay: Required<EndpointDirectory>, amend: Amend, snapshot?: () => RowUpdate) {
    this.#relay = relay;
    this.#amend = amend;
    this.#snapshot = snapshot;
    relay.onChange((update) => this.#relayed(update));
  }

  subscribe(networkIds: ReadonlySet<string>): void {
    this.#relay.subscribe(networkIds);
  }

  publish(endpoint: Endpoint, deadlineMs: number): Promise<"applied" | "deadline"> {
    return this.#relay.publish(endpoint, deadlineMs);
  }

  withdraw(endpointId: string): void {
    this.#relay.withdraw(endpointId);
  }

  applied(revision: number): void {
    this.#relay.applied(revision);
  }

  restore(rows: RowUpdate): void {
    this.#relay.restore(rows);
  }

  /** Returns the amended rows, so that a restart without a manager does not bring back a task that has died. */
  snapshot(): RowUpdate {
    return this.#snapshot?.() ?? { ...this.#relay.snapshot(), endpoints: [...this.#endpoints.values()] };
  }

  view(): ClusterView {
    const { revision, services } = this.#relay.view();
    return { revision, services, endpoints: this.#endpoints };
  }

  onChange(listener: (update: RowUpdate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Must be called when the amendments of these nodes' rows may have changed. */
  reconsider(nodeIds: ReadonlySet<string>): void {
    this.reconsiderRows([...this.#relay.view().endpoints.values()].filter(({ nodeId }) => nodeIds.has(nodeId)));
  }

  /** Must be called when the amendments of these rows may have changed. */
  reconsiderRows(rows: Iterable<Endpoint>): void {
    const endpoints: Endpoint[] = [];
    const removedEndpointIds: string[] = [];
    for (const row of rows) {
      const before = this.#endpoints.get(row.id);
      const after = this.#refresh(row.id);
      if (isAmendedAlike(before, after)) continue;
      // A row keeps its revision, so listeners take it only if the same update removes the earlier one.
      removedEndpointIds.push(row.id);
      if (after) endpoints.push(after);
    }
    if (removedEndpointIds.length === 0) return;
    this.#notify({ revision: 0, complete: false, services: [], removedServices: [], endpoints, removedEndpointIds });
  }

  #relayed(update: RowUpdate): void {
    for (const id of update.complete ? [...this.#endpoints.keys()] : update.removedEndpointIds) this.#refresh(id);
    const endpoints: Endpoint[] = [];
    const removedEndpointIds = [...update.removedEndpointIds];
    for (const { id } of update.endpoints) {
      const amended = this.#refresh(id);
      if (amended) endpoints.push(amended);
      else removedEndpointIds.push(id);
    }
    this.#notify({ ...update, endpoints, removedEndpointIds });
  }

  #refresh(id: string): Endpoint | undefined {
    const row = this.#relay.view().endpoints.get(id);
    const amended = row && this.#amend(row);
    if (amended) this.#endpoints.set(id, amended);
    else this.#endpoints.delete(id);
    return amended;
  }

  #notify(update: RowUpdate): void {
    for (const listener of this.#listeners) listener(update);
  }
}

function isAmendedAlike(a: Endpoint | undefined, b: Endpoint | undefined): boolean {
  return a?.state === b?.state && a?.isUnreachable === b?.isUnreachable && a?.rotation === b?.rotation;
}
