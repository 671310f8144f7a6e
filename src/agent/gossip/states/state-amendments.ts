/**
 * What other nodes have said about their own tasks, where it is newer than the relay's rows. States apply only to the rows that are known when they
 * arrive, so they cannot create an endpoint, nor hide one that the managers relay later. The class is pure.
 */
import type { EndpointStates, TaskRotation } from "../../../api/generated/tswarm/v1/gossip.js";
import { EndpointKind, type EndpointState, type RowUpdate } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint } from "../../cluster-view.js";
import { isLater, rotationIn, type StatesVersion, stateIn } from "./endpoint-states.js";

export interface Amendment extends StatesVersion {
  readonly endpointId: string;
  /** Undefined when the task is gone. */
  readonly state: EndpointState | undefined;
  readonly checked?: TaskRotation;
}

/** The limit on rotations that are remembered without their rows. */
const MAX_ORPHANS = 1024;

export class StateAmendments {
  readonly #byEndpoint = new Map<string, Amendment>();

  /** Returns a row with the newest state; undefined when its task is gone. */
  amend(row: Endpoint): Endpoint | undefined {
    const amendment = this.#of(row);
    if (!amendment) return row;
    const { state, checked } = amendment;
    if (state === undefined) return undefined;
    if (checked) return checked.revision > row.revision ? { ...row, state, rotation: checked.rotation } : row;
    return state === row.state ? row : { ...row, state };
  }

  /** Returns the amended rows as they are kept over a restart. Each has a revision that only the row of its present rotation, or a later one, exceeds. */
  saved(relayed: RowUpdate): RowUpdate {
    const endpoints = relayed.endpoints.flatMap((row) => {
      const amended = this.amend(row);
      const revision = this.#of(row)?.checked?.revision ?? 0;
      return amended && revision > row.revision ? { ...amended, revision: revision - 1 } : (amended ?? []);
    });
    return { ...relayed, endpoints };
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
      const checked = rotationIn(states, row.id);
      // A state that has returned counts as a change, or a late message could bring back the one in between.
      const isNew = checked ? checked.revision > (before?.checked ?? row).revision : state !== (before ?? row).state;
      if (isNew) changes.push({ endpointId: row.id, state, revision, sequence, ...(checked && { checked }) });
    }
    return changes;
  }

  /** Applies changes whose signature has been verified. */
  add(changes: readonly Amendment[]): void {
    for (const change of changes) this.#byEndpoint.set(change.endpointId, change);
  }

  /** Forgets the amendments of rows that the relay has removed or overtaken. A rotation outlasts its row, which a leader may put back as it was. */
  prune(rows: ReadonlyMap<string, Endpoint>): void {
    const orphanIds: string[] = [];
    for (const [id, { checked }] of this.#byEndpoint) {
      const row = rows.get(id);
      if (!row && checked) orphanIds.push(id);
      else if (!row || !this.#of(row)) this.#byEndpoint.delete(id);
    }
    for (const id of orphanIds.slice(0, -MAX_ORPHANS)) this.#byEndpoint.delete(id);
  }

  #of(row: Endpoint): Amendment | undefined {
    const amendment = this.#byEndpoint.get(row.id);
    return amendment && row.revision <= amendment.revision ? amendment : undefined;
  }
}
