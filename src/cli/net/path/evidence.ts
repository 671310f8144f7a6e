/** What `tsctl net check FROM TO:PORT` has observed. */
import {
  type ConnectResult,
  ConnectResult_Outcome as Outcome,
  type ResolveResponse,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import type { NodeObservation, RefusedConnections } from "../../../api/generated/tswarm/v1/link.js";
import type { ClientWay } from "../../../api/generated/tswarm/v1/probe.js";
import type { TaskSample } from "../../../api/generated/tswarm/v1/task_traffic.js";
import type { Question, Target } from "./plan.js";

export interface ListEvidence {
  /** The node's addresses on the caller's links. */
  readonly gateways: readonly string[];
  /** The check's own connections that the list has refused, by address. */
  readonly refused: ReadonlyMap<string, RefusedConnections>;
}

/** The snapshot has the reports of the nodes on the way. */
export interface Evidence extends Question {
  /** Absent for an address, and for a caller without a task. */
  readonly resolved: ResolveResponse | undefined;
  readonly addresses: readonly string[];
  readonly target: Target;
  /** By address; empty for a caller without a task. */
  readonly results: ReadonlyMap<string, ConnectResult>;
  readonly isConntrackFull: boolean;
  /** By task id, from before the connections were made. */
  readonly samples: ReadonlyMap<string, TaskSample>;
  /** The ids of the tasks in which a backlog has overflowed during the check. */
  readonly overflowing: ReadonlySet<string>;
  /** The ids of the silent backends whose own SYN does not reach the caller. */
  readonly lostBack: ReadonlySet<string>;
  /** What other nodes say of the failed connections to their addresses, by these. */
  readonly atNodes?: ReadonlyMap<string, ClientWay>;
  /** What the caller's node knows of its list of destinations. It is asked only if a connection has failed. */
  readonly ofList?: ListEvidence | undefined;
  /** The nodes' kernel state, which is read only where packets are lost. */
  readonly observations: readonly NodeObservation[];
  readonly dataPathPort: number;
  /** Why that state could not be read. */
  readonly unobserved?: string | undefined;
}

export function isConnected(result: ConnectResult | undefined): boolean {
  return result?.outcome === Outcome.CONNECTED;
}

/** Whether a connection was tried, and neither accepted nor refused. */
export function isLost(result: ConnectResult | undefined): boolean {
  return result !== undefined && result.outcome !== Outcome.CONNECTED && result.outcome !== Outcome.REFUSED;
}
