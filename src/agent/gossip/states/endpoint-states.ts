/** Builds and reads the message in which a node gives the states of its tasks on one network. The module is pure. */
import { hash } from "node:crypto";
import type { EndpointStates, TaskRotation } from "../../../api/generated/tswarm/v1/gossip.js";
import { EndpointState } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint } from "../../cluster-view.js";

export type StatesVersion = Pick<EndpointStates, "revision" | "sequence">;
type StateLists = Pick<EndpointStates, "connected" | "active" | "draining">;

export function isLater(one: StatesVersion, other: StatesVersion): boolean {
  return one.revision === other.revision ? one.sequence > other.sequence : one.revision > other.revision;
}

export function stateLists(rows: readonly Endpoint[]): StateLists & Pick<EndpointStates, "rotations"> {
  const inState = (wanted: EndpointState) => rows.filter(({ state }) => state === wanted).map(({ id }) => hashOf(id));
  return {
    connected: inState(EndpointState.ENDPOINT_CONNECTED),
    active: inState(EndpointState.ENDPOINT_ACTIVE),
    draining: inState(EndpointState.ENDPOINT_DRAINING),
    rotations: rows.flatMap(({ id, revision, rotation }) =>
      rotation ? { endpoint: hashOf(id), revision, rotation } : [],
    ),
  };
}

export function rotationIn({ rotations }: EndpointStates, endpointId: string): TaskRotation | undefined {
  if (rotations.length === 0) return undefined;
  const entry = hashOf(endpointId);
  return rotations.find(({ endpoint }) => endpoint === entry);
}

/** Returns the state of an endpoint; undefined when it is gone. Of two with the same hash, an active one is never taken out of rotation. */
export function stateIn({ connected, active, draining }: StateLists, endpointId: string): EndpointState | undefined {
  const entry = hashOf(endpointId);
  if (active.includes(entry)) return EndpointState.ENDPOINT_ACTIVE;
  if (draining.includes(entry)) return EndpointState.ENDPOINT_DRAINING;
  return connected.includes(entry) ? EndpointState.ENDPOINT_CONNECTED : undefined;
}

function hashOf(endpointId: string): number {
  return Number.parseInt(hash("sha256", endpointId).slice(0, 8), 16);
}
