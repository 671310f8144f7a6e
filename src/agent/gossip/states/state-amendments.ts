/**
 * What other nodes have said about their own tasks, where it is newer than the relay's rows. States apply only to the rows that are known when they
 * arrive, so they cannot create an endpoint, nor hide one that the managers relay later. The class is pure.
 */
import type { EndpointStates } from "../../../api/generated/tswarm/v1/gossip.js";
import { EndpointKind, type EndpointState } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint } from "../../cluster-view.js";
import { isLater, type StatesVersion, stateIn } from "./endpoint-states.js";

export interface Amendment extends StatesVersion {
  readonly endpointId: string;
  /** Undefined when the task is gone. */
  readonly state: EndpointState | undefined;
}

export class StateAmendments {
  readonly #byEndpoint = new Map<string, Amendment>();

  /** Returns a row with the newest state; undefined when its task is gone. */
  amend(row: Endpoint): Endpoint | undefined {
    const amendment = this.#of(row);
    if (!amendment || amendment.state === row.state) return row;
    return amendment.state === undefined ? undefined : { ...row, state: amendment.state };
  }

  /** Returns what a node's states would change, which is nothing when the relay was faster. */
  changesBy(states: EndpointStates, rows: Iterable<Endpoint>): readonly Amendment[] {
    const { nodeId, networkId, tunnelAddress, revision, sequence } = states;
    const changes: Amendment[] = [];
    for (const row of rows) {
      if (row.nodeId !== nodeId || row.networkId !== networkId || row.tunnelAddress !== tunnelAddress) continue;
      if (row.kind !== EndpointKind.ENDPOINT_TASK || row.revision > revision) continue;
      const before = this.#of(row);
      if (before && !isLater(states, before)) continue;
      const state = stateIn(states, row.id);
      if (state !== (before ?? row).state) changes.push({ endpointId: row.id, state, revision, sequence });
    }
    return changes;
  }

  /** Applies changes whose signature has been verified. */
  add(changes: readonly Amendment[]): void {
    for (const change of changes) this.#byEndpoint.set(change.endpointId, change);
  }

  /** Forgets the amendments of rows that the relay has removed or overtaken. */
  prune(rows: ReadonlyMap<string, Endpoint>): void {
    for (const id of this.#byEndpoint.keys()) {
      const row = rows.get(id);
      if (!row || !this.#of(row)) this.#byEndpoint.delete(id);
    }
  }

  #of(row: Endpoint): Amendment | undefined {
    const amendment = this.#byEndpoint.get(row.id);
    return amendment && row.revision <= amendment.revision ? amendment : undefined;
  }
}
