/** Node sessions records which nodes have a session with this manager, and until when each counts as alive without another heartbeat. */
import { invalidArgument, notFound } from "../../api/status-error.js";
import { DeadlineTimer } from "../../api/timers/deadline-timer.js";
import type { Clock } from "../../store/clock.js";
import { newObjectId, type RandomBytes } from "../../store/object-id.js";
import { DeadlineWheel } from "./deadline-wheel.js";
import type { HeldNode, SessionOrigin } from "./session-origin.js";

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

/** @param graceMs how long the node still counts as alive; 0 when it was silent for too long */
export type SessionEnded = (nodeId: string, graceMs: number) => void;

interface Entry extends NodeSession {
  /** The factor of this node's period, so that nodes that connected together do not send heartbeats together for long. */
  readonly jitter: number;
  readonly endListeners: ((error: Error) => void)[];
}

/** Heartbeats of many nodes are spread by this fraction of the period, in both directions, and in this number of steps. */
const JITTER = 0.1;
const JITTER_STEPS = 64;
/** A node that falls silent is noticed at most this much later. */
const SLOT_MS = 100;

export class NodeSessions {
  readonly #clock: Clock;
  readonly #random: RandomBytes;
  readonly #settings: () => HeartbeatSettings;
  readonly #ended: SessionEnded;
  readonly #sessions = new Map<string, Entry>();
  readonly #deadlines = new DeadlineWheel<string>(SLOT_MS);
  readonly #deadlineTimer: DeadlineTimer;

  /** @param ended called when a node has no session any more; not when another session replaces it, nor when all sessions end */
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
      onEnd: (listener) => endListeners.push(listener),
    };
    this.#sessions.set(nodeId, session);
    this.#heard(nodeId);
    if (earlier) tell(earlier, superseded);
    return session;
  }

  /** @throws StatusError as SwarmKit does: NOT_FOUND for a node without a session, INVALID_ARGUMENT for another session */
  check(nodeId: string, sessionId: string): NodeSession {
    const session = this.#sessions.get(nodeId);
    if (!session) throw notFound("node not registered");
    if (session.id !== sessionId) throw invalidArgument("session invalid");
    return session;
  }

  /** @returns the milliseconds within which the next heartbeat is expected: always the same, until the settings change */
  beatRegularly(nodeId: string, sessionId: string): number {
    const { jitter } = this.check(nodeId, sessionId) as Entry;
    this.#heard(nodeId);
    return Math.round(this.#settings().periodMs * jitter);
  }

  /** @returns the milliseconds within which the next heartbeat is expected: a different number each time */
  beat(nodeId: string, sessionId: string): number {
    this.check(nodeId, sessionId);
    this.#heard(nodeId);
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
    tell(session, error);
    this.#ended(nodeId, Math.max(0, dueMs - this.#clock.now()));
  }

  /** Ends all sessions. New ones may begin afterwards. */
  endAll(error: Error): void {
    this.#deadlineTimer.stop();
    for (const nodeId of [...this.#sessions.keys()]) tell(this.#remove(nodeId)!, error);
  }

  #heard(nodeId: string): void {
    const { periodMs, graceFactor } = this.#settings();
    this.#deadlines.set(nodeId, this.#clock.now() + periodMs * graceFactor);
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
    const isBlind = lateMs > this.#settings().periodMs;
    for (const nodeId of this.#deadlines.take(nowMs)) {
      if (isBlind) {
        this.#heard(nodeId);
        continue;
      }
      const session = this.#sessions.get(nodeId);
      this.#sessions.delete(nodeId);
      if (!session) continue;
      tell(session, notFound("node not registered: it was not heard of for too long"));
      this.#ended(nodeId, 0);
    }
    this.#deadlineTimer.set(this.#deadlines.nextMs);
  }

  /** @deprecated Use {@link held}. */
  nodeIds(): Iterable<string> {
    return this.#sessions.keys();
  }
}

function tell(session: Entry, error: Error): void {
  for (const listener of session.endListeners.splice(0)) listener(error);
}
