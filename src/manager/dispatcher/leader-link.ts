/** A leader link carries the requests that a manager with sessions makes to the leader, whether that is itself or another manager. */
import type { RefusedReport } from "../../api/generated/tswarm/v1/dispatcher.js";
import type { NodeRegistration } from "./node-registry.js";
import type { HeldNode } from "./node-sessions.js";
import type { StatusReport } from "./status-collector.js";

export interface LeaderLink {
  /**
   * Tells the leader which nodes have sessions here. It is called first of all, and again when there are sessions that the leader does not know of.
   */
  claim(held: readonly HeldNode[]): void;
  /**
   * Announces that a node begins a session. Resolves when this is written and this manager's own store has applied it.
   * @param held called as soon as the leader has recorded that this manager holds the node, in order with the leader's other messages: what it says
   * of the node before that concerns an earlier session, and what it says afterwards concerns this one, even before this promise resolves
   * @throws StatusError; LinkLostError
   */
  arrive(arrival: NodeRegistration, held?: () => void): Promise<void>;
  /** Resolves when the reports have been written. @returns the reports that the node had no right to make @throws StatusError; LinkLostError */
  report(nodeId: string, reports: readonly StatusReport[]): Promise<readonly RefusedReport[]>;
  /** Announces that a session has ended. @param graceMs how long the node still counts as alive */
  left(nodeId: string, graceMs: number): void;
  /** Announces that a node's heartbeat has not come when it was due, or has come after all. */
  overdue?(nodeId: string, isOverdue: boolean): void;
}

/** This error says that the outcome of a request is unknown: it must be repeated with the next leader. */
export class LinkLostError extends Error {
  override readonly name = "LinkLostError";
  constructor() {
    super("the leader has changed or is unreachable");
  }
}
