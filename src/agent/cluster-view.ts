/**
 * The node's view of the cluster's networks: endpoints and services as rows. The wanted kernel state and the DNS answers are pure
 * functions of it.
 */
import {
  type Endpoint as EndpointRow,
  EndpointState,
  RotationRole,
  type RowUpdate,
  type ServiceRow,
} from "../api/generated/tswarm/v1/link.js";
import { fails } from "../model/ingress/check-results.js";

export type { ServiceRow };

export interface Endpoint extends EndpointRow {
  /** Whether this node's probes do not get through the tunnel to the endpoint's node. It is never sent to another node. */
  readonly isUnreachable?: boolean;
}

/** Returns whether a task starts, runs or stops. The state of its row says the same, unless checks decide which traffic it gets. */
export function lifeState({ state, rotation }: Endpoint): EndpointState {
  if (!rotation) return state;
  return rotation.isStopping ? EndpointState.ENDPOINT_DRAINING : EndpointState.ENDPOINT_ACTIVE;
}

/** Whether a task will get traffic once its health check passes. That check may call the task's own service. */
export function awaitsHealth({ state, rotation }: Endpoint): boolean {
  if (!rotation) return state === EndpointState.ENDPOINT_CONNECTED;
  return state === EndpointState.ENDPOINT_DRAINING && rotation.role === RotationRole.ROLE_UNHEALTHY;
}

/** Returns those of some interchangeable endpoints that this node can reach. If it seems to reach none, the probes may be wrong, so all are returned. */
export function preferReachable(endpoints: readonly Endpoint[]): readonly Endpoint[] {
  const reachable = endpoints.filter(({ isUnreachable }) => !isUnreachable);
  return reachable.length > 0 ? reachable : endpoints;
}

/**
 * Returns whether a task serves well enough to get all that its node sends to the service.
 * @param preferredNodeId undefined for a service without a preference
 */
export function isPreferred({ nodeId, state, checks }: Endpoint, preferredNodeId: string | undefined): boolean {
  return nodeId === preferredNodeId && state === EndpointState.ENDPOINT_ACTIVE && !checks?.results.some(fails);
}

export interface ClusterView {
  /** The revision of the newest row. */
  readonly revision: number;
  /** The endpoints by their id. */
  readonly endpoints: ReadonlyMap<string, Endpoint>;
  /** The services by `${serviceId}/${networkId}`. */
  readonly services: ReadonlyMap<string, ServiceRow>;
}

/**
 * Exchanges endpoints with the other nodes. A node publishes its own rows; the rows of all nodes, its own included, are in {@link view}.
 */
export interface EndpointDirectory {
  /** Sets the networks whose rows this node needs. */
  subscribe(networkIds: ReadonlySet<string>): void;
  /**
   * Publishes or replaces one of the node's own rows.
   * @returns once every node that takes part in the row's network has applied it, or `deadlineMs` has passed
   */
  publish(endpoint: Endpoint, deadlineMs: number): Promise<"applied" | "deadline">;
  /** Withdraws one of the node's own rows. */
  withdraw(endpointId: string): void;
  view(): ClusterView;
  /** Calls `listener` with each change of the view, after the view includes it. @returns a function that removes the listener */
  onChange(listener: (update: RowUpdate) => void): () => void;
  /** Loads the rows of an earlier run into the view, where the directory has no better source yet. */
  restore?(rows: RowUpdate): void;
  /** Returns the rows that {@link restore} should get after a restart. */
  snapshot?(): RowUpdate;
  /** Reports that every row up to this revision (of {@link ClusterView}) is in this node's kernel. */
  applied(revision: number): void;
}

/** A row with the service that its task was created for. */
export interface TaskRow {
  readonly endpoint: Endpoint;
  readonly service: ServiceRow | undefined;
}
