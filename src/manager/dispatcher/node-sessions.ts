/** Tracks which nodes have a session with this manager and from which machine, and until when each counts as alive under the cluster's heartbeat settings. */

import type { SessionOrigin } from "../../api/generated/tswarm/v1/dispatcher.js";
import { durationMs } from "../../api/time.js";
import type { Clock } from "../../async/clock.js";
import { DeadlineTimer } from "../../async/deadline-timer.js";
import { DeadlineWheel } from "../../async/deadline-wheel.js";
import { DEFAULT_PERIOD_MS } from "../../model/nodes/restarts.js";
import { invalidArgument, notFound } from "../../rpc/status-error.js";
import { newObjectId, type RandomBytes } from "../../store/object-id.js";
import type { StoreReader } from "../../store/tables.js";

export { DEFAULT_PERIOD_MS, type SessionOrigin };

/** A node that has a session with a manager. Its origin tells the node from a cloned machine with the same identity. */
export interface HeldNode {
  readonly nodeId: string;
  /** Undefined when the manager that holds the session does not report it. */
  readonly origin: SessionOrigin | undefined;
}

/**
 * Returns whether two sessions of one node come from two machines. An agent that was restarted keeps its address, and one whose address has changed
 * is still the same process. For agents that do not say which process they are, the address decides.
 */
export function isOtherMachine(first: SessionOrigin, second: SessionOrigin): boolean {
  if (first.address === "" || second.address === "" || first.address === second.address) return false;
  return first.instance !== second.instance || first.instance === "";
}

export interface HeartbeatSettings {
  readonly periodMs: number;
  /** A node that has been silent for this number of periods is DOWN. */
  readonly graceFactor: number;
}

export interface NodeSession {
  readonly id: string;
  readonly nodeId: string;
  readonly origin: SessionOrigin | undefined;
  /** Calls `listener` with the reason when the session ends. */
  onEnd(listener: (error: Error) => void): void;
}

/**
 * Called when a node's session has ended.
 * @param graceMs how long the node still counts as alive; 0 when it was silent for too long
 */
export type SessionEnded = (nodeId: string, graceMs: number) => void;

interface Entry extends NodeSession {
  /** The factor of this node's period, so that nodes that connected together do not send heartbeats together for long. */
  readonly jitter: number;
  readonly endListeners: ((error: Error) => void)[];
  /** The cluster's period at the last heartbeat. */
  periodMs: number;
}

/** Heartbeat periods vary by this fraction in both directions, which at the default period is SwarmKit's 500 ms. */
const JITTER = 0.1;
/** The number of jitter values. It divides 256, so one random byte chooses among them without bias. */
const JITTER_STEPS = 64;
/** The resolution of heartbeat deadlines. It is small compared with a period, and lets many nodes share one timer. */
const SLOT_MS = 100;

export class NodeSessions {
  readonly #clock: Clock;
  readonly #random: RandomBytes;
  readonly #settings: () => HeartbeatSettings;
  readonly #ended: SessionEnded;
  readonly #sessions = new Map<string, Entry>();
  readonly #deadlines = new DeadlineWheel<string>(SLOT_MS);
  readonly #deadlineTimer: DeadlineTimer;

  /**
   * Creates an empty session table.
   * @param ended called when a node has no session any more; not when another session replaces it, nor when all sessions end
   */
  constructor(clock: Clock, random: RandomBytes, settings: () => HeartbeatSettings, ended: SessionEnded) {
    this.#clock = clock;
    this.#random = random;
    this.#settings = settings;
    this.#ended = ended;
    this.#deadlineTimer = new DeadlineTimer(clock, (nowMs, lateMs) => this.#endExpired(nowMs, lateMs));
  }

  get size(): number {
    return this.#sessions.size;
  }

  held(): readonly HeldNode[] {
    return [...this.#sessions.values()];
  }

  has(nodeId: string): boolean {
    return this.#sessions.has(nodeId);
  }

  /** Begins a session. An earlier session of the node ends with `superseded`. */
  open(nodeId: string, superseded: Error, origin?: SessionOrigin): NodeSession {
    const earlier = this.#sessions.get(nodeId);
    const endListeners: Entry["endListeners"] = [];
    const session: Entry = {
      id: newObjectId(this.#random),
      nodeId,
      origin,
      jitter: this.#jitter(),
      endListeners,
      periodMs: this.#settings().periodMs,
      onEnd: (listener) => endListeners.push(listener),
    };
    this.#sessions.set(nodeId, session);
    this.#renewDeadline(nodeId);
    if (earlier) notifyEnd(earlier, superseded);
    return session;
  }

  /**
   * Returns a node's session, after checking its id.
   * @throws StatusError as SwarmKit does: NOT_FOUND for a node without a session, INVALID_ARGUMENT for another session
   */
  check(nodeId: string, sessionId: string): NodeSession {
    const session = this.#sessions.get(nodeId);
    if (!session) throw notFound("node not registered");
    if (session.id !== sessionId) throw invalidArgument("session invalid");
    return session;
  }

  /**
   * Records a heartbeat, using the session's fixed jitter. The agent does not wait for the answer, so it keeps its previous period once more.
   * @returns the milliseconds within which the next heartbeat is expected: always the same, until the settings change
   */
  beatRegularly(nodeId: string, sessionId: string): number {
    const session = this.check(nodeId, sessionId) as Entry;
    this.#renewDeadline(nodeId, session.periodMs);
    session.periodMs = this.#settings().periodMs;
    return Math.round(session.periodMs * session.jitter);
  }

  /**
   * Records a heartbeat, using a new random jitter.
   * @returns the milliseconds within which the next heartbeat is expected: a different number each time
   */
  beat(nodeId: string, sessionId: string): number {
    this.check(nodeId, sessionId);
    this.#renewDeadline(nodeId);
    return Math.round(this.#settings().periodMs * this.#jitter());
  }

  #jitter(): number {
    const fraction = ((this.#random(1)[0] ?? 0) % JITTER_STEPS) / (JITTER_STEPS - 1);
    return 1 + JITTER * (2 * fraction - 1);
  }

  /** Ends a session, unless it has ended already. */
  end(session: NodeSession, error: Error): void {
    if (this.#sessions.get(session.nodeId) === session) this.endOf(session.nodeId, error);
  }

  /** Ends the session of a node, if there is one. */
  endOf(nodeId: string, error: Error): void {
    const dueMs = this.#deadlines.dueOf(nodeId) ?? 0;
    const session = this.#remove(nodeId);
    if (!session) return;
    notifyEnd(session, error);
    this.#ended(nodeId, Math.max(0, dueMs - this.#clock.now()));
  }

  /** Ends all sessions. New ones may begin afterwards. */
  endAll(error: Error): void {
    this.#deadlineTimer.stop();
    for (const nodeId of [...this.#sessions.keys()]) notifyEnd(this.#remove(nodeId)!, error);
  }

  #renewDeadline(nodeId: string, agentPeriodMs = 0): void {
    const { periodMs, graceFactor } = this.#settings();
    this.#deadlines.set(nodeId, this.#clock.now() + Math.max(periodMs, agentPeriodMs) * graceFactor);
    this.#deadlineTimer.set(this.#deadlines.nextMs);
  }

  #remove(nodeId: string): Entry | undefined {
    const session = this.#sessions.get(nodeId);
    this.#sessions.delete(nodeId);
    this.#deadlines.delete(nodeId);
    return session;
  }

  #endExpired(nowMs: number, lateMs: number): void {
    // A manager that was suspended for so long cannot know which heartbeats it missed.
    const wasSuspended = lateMs > this.#settings().periodMs;
    for (const nodeId of this.#deadlines.take(nowMs)) {
      if (wasSuspended) {
        this.#renewDeadline(nodeId);
        continue;
      }
      const session = this.#sessions.get(nodeId);
      this.#sessions.delete(nodeId);
      if (!session) continue;
      notifyEnd(session, notFound("node not registered: heartbeat timed out"));
      this.#ended(nodeId, 0);
    }
    this.#deadlineTimer.set(this.#deadlines.nextMs);
  }
}

function notifyEnd(session: Entry, error: Error): void {
  for (const listener of session.endListeners.splice(0)) listener(error);
}

/** A node is down after this many heartbeat periods of silence, as in SwarmKit. */
const GRACE_FACTOR = 3;
/** After a leader change, nodes have this many heartbeat periods to reconnect: twice the usual grace, as in SwarmKit. */
export const TAKEOVER_FACTOR = 6;

/** Caches the heartbeat settings of the cluster object. */
export class HeartbeatPeriod {
  #settings: HeartbeatSettings = { periodMs: DEFAULT_PERIOD_MS, graceFactor: GRACE_FACTOR };

  get settings(): HeartbeatSettings {
    return this.#settings;
  }

  /** Reads the settings again; it must be called whenever the cluster object has changed. */
  resync(read: StoreReader): void {
    const [cluster] = read.all("cluster");
    const periodMs = durationMs(cluster?.spec?.dispatcher?.heartbeatPeriod, DEFAULT_PERIOD_MS);
    if (periodMs !== this.#settings.periodMs) this.#settings = { periodMs, graceFactor: GRACE_FACTOR };
  }
}
