/**
 * The agent's session with a dispatcher as a pure state machine: when to open it, when to send heartbeats, what to send, and what to do
 * when something breaks. Time is passed in with every input; what has to happen is returned as commands, to be carried out in order.
 *
 * An *epoch* numbers the attempts. Anything that still arrives from an earlier attempt is ignored.
 */
import type { SessionMessage } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { connectionLine } from "../connection-line.js";
import { backOffMs, MAX_RETRY_BACKOFF_MS } from "../retry-backoff.js";
import type { SessionFailure } from "./dispatcher-transport.js";
import { type StatusBatch, StatusQueue } from "./status-queue.js";

export type SessionInput =
  | { readonly kind: "start" }
  | { readonly kind: "stop" }
  | { readonly kind: "message"; readonly epoch: number; readonly message: SessionMessage }
  | { readonly kind: "heartbeatAnswered"; readonly epoch: number; readonly periodMs: number }
  /** A stream ended or a call failed. */
  | {
      readonly kind: "broken";
      readonly epoch: number;
      readonly reason: string;
      /** Whether the dispatcher does not know the session's id: the next session then begins without it. */
      readonly sessionInvalid: boolean;
      /** Whether the manager did not answer at all. */
      readonly silent?: boolean;
    }
  /** An assignment message did not follow the one before it. */
  | { readonly kind: "resync"; readonly epoch: number }
  /** The node's description has changed since the session was opened. */
  | { readonly kind: "descriptionChanged" }
  | { readonly kind: "status"; readonly taskId: string; readonly status: TaskStatus }
  | { readonly kind: "statusesTaken"; readonly epoch: number }
  /** The dispatcher refused what was sent, and would refuse it again. */
  | { readonly kind: "statusesRefused"; readonly epoch: number; readonly reason: string }
  /** Time passed. */
  | { readonly kind: "tick" };

export type SessionCommand =
  | { readonly kind: "open"; readonly epoch: number; readonly sessionId: string }
  /** Ends every stream and call of an epoch. A failure means that the next attempt should rather go to another manager. */
  | { readonly kind: "close"; readonly epoch: number; readonly failure?: SessionFailure }
  /** Opens the stream of assignments, and replaces the one that may be open. */
  | { readonly kind: "assignments"; readonly epoch: number; readonly sessionId: string }
  | { readonly kind: "heartbeat"; readonly epoch: number; readonly sessionId: string; readonly timeoutMs: number }
  | { readonly kind: "send"; readonly epoch: number; readonly sessionId: string; readonly batch: StatusBatch }
  /** The dispatcher has registered the node, and should now hear the last status of every task. */
  | { readonly kind: "registered"; readonly sessionId: string }
  | { readonly kind: "lost" }
  /** Passes on what the dispatcher says about the node, the managers and the keys. */
  | { readonly kind: "deliver"; readonly message: SessionMessage }
  | { readonly kind: "log"; readonly line: string };

type Phase =
  | { readonly kind: "idle" }
  | { readonly kind: "pausing"; readonly untilMs: number }
  | { readonly kind: "opening"; readonly deadlineMs: number }
  | {
      readonly kind: "registered";
      readonly sinceMs: number;
      /** When the next heartbeat is due; undefined while one is in flight. */
      readonly heartbeatAtMs: number | undefined;
      readonly resyncedAtMs: number | undefined;
      /** When to tell the dispatcher the node's new description; undefined while it is up to date. */
      readonly describeAtMs: number | undefined;
    };

/** The timeout of a call to the dispatcher, the same as in SwarmKit's agent. */
export const RPC_TIMEOUT_MS = 5000;
/** For this long after a session was lost, the backoff and timeouts are short, because a new leader takes only a second or two to be elected. */
const FAST_RETRY_WINDOW_MS = 10_000;
/** The backoff cap right after a session was lost, so that a new leader is found within a second of its election. */
const FAST_RETRY_MAX_BACKOFF_MS = 1000;
/** The registration timeout right after a session was lost. It is short, so that an attempt at the failed manager does not delay the failover for long. */
const FAST_RETRY_TIMEOUT_MS = 2000;
/** A session that lasted this long resets the backoff. It equals the maximum backoff, so a flapping session never reconnects more often than a failing one. */
const STABLE_MS = 8000;
/** Streams that lose messages again within this time do not recover by themselves, so the session is opened anew. */
const MIN_RESYNC_INTERVAL_MS = 1000;
/** The lower bound of the heartbeat period, so that a misconfigured dispatcher cannot make the agent spin. */
const MIN_PERIOD_MS = 100;
/**
 * The least time between two sessions that are opened for a new description: a dispatcher accepts three sessions from a node
 * within 8 s, and others may break meanwhile.
 */
const MIN_DESCRIBE_INTERVAL_MS = 4000;

export class SessionMachine {
  readonly #random: () => number;
  readonly #statuses: StatusQueue;
  #phase: Phase = { kind: "idle" };
  #epoch = 0;
  #sessionId = "";
  #failures = 0;
  /** The time since which there is no session. */
  #disconnectedAtMs = 0;
  #periodMs = RPC_TIMEOUT_MS;
  /** The time at which a session was last opened only to send the node's new description. */
  #describedAtMs = Number.NEGATIVE_INFINITY;

  constructor(random: () => number) {
    this.#random = random;
    this.#statuses = new StatusQueue();
  }

  get registered(): boolean {
    return this.#phase.kind === "registered";
  }

  /** The time at which the next "tick" is due; undefined when only an event can change anything. */
  get wakeAtMs(): number | undefined {
    const phase = this.#phase;
    if (phase.kind === "pausing") return phase.untilMs;
    if (phase.kind === "opening") return phase.deadlineMs;
    if (phase.kind !== "registered") return undefined;
    return earliest(phase.describeAtMs, earliest(phase.heartbeatAtMs, this.#statuses.sendAtMs));
  }

  step(nowMs: number, input: SessionInput): readonly SessionCommand[] {
    if ("epoch" in input && input.epoch !== this.#epoch) return [];
    switch (input.kind) {
      case "start":
        if (this.#phase.kind !== "idle") return [];
        this.#disconnectedAtMs = nowMs;
        return this.#open(nowMs);
      case "stop":
        return this.#stop();
      case "message":
        return this.#received(nowMs, input.message);
      case "heartbeatAnswered":
        return this.#heartbeatAnswered(nowMs, input.periodMs);
      case "broken":
        if (input.sessionInvalid) this.#sessionId = "";
        return this.#broken(nowMs, input.reason, input.silent ?? false);
      case "resync":
        return this.#resync(nowMs);
      case "descriptionChanged":
        return this.#descriptionChanged(nowMs);
      case "status":
        this.#statuses.put(nowMs, input.taskId, input.status);
        return [];
      case "statusesTaken":
        this.#statuses.taken();
        return this.#tick(nowMs);
      case "statusesRefused":
        return [...this.#statuses.refused(input.reason).map(logCommand), ...this.#tick(nowMs)];
      case "tick":
        return this.#tick(nowMs);
    }
  }

  #open(nowMs: number): readonly SessionCommand[] {
    this.#epoch++;
    this.#phase = {
      kind: "opening",
      deadlineMs: nowMs + (this.#isFastRetry(nowMs) ? FAST_RETRY_TIMEOUT_MS : RPC_TIMEOUT_MS),
    };
    return [{ kind: "open", epoch: this.#epoch, sessionId: this.#sessionId }];
  }

  /** Closes the session. Statuses in flight may or may not have arrived, so they count as unsent. */
  #close(failure?: SessionFailure): readonly SessionCommand[] {
    this.#statuses.returned();
    const lost: readonly SessionCommand[] = this.registered ? [{ kind: "lost" }] : [];
    return [{ kind: "close", epoch: this.#epoch, ...(failure ? { failure } : {}) }, ...lost];
  }

  #isFastRetry(nowMs: number): boolean {
    return nowMs - this.#disconnectedAtMs < FAST_RETRY_WINDOW_MS;
  }

  #stop(): readonly SessionCommand[] {
    const commands = this.#phase.kind === "opening" || this.registered ? this.#close() : [];
    this.#phase = { kind: "idle" };
    this.#epoch++;
    return commands;
  }

  #received(nowMs: number, message: SessionMessage): readonly SessionCommand[] {
    const deliver: SessionCommand = { kind: "deliver", message };
    if (this.#phase.kind === "registered") return [deliver];
    if (this.#phase.kind !== "opening") return [];
    if (message.sessionId === "") return this.#broken(nowMs, "the manager sent no session ID");
    this.#sessionId = message.sessionId;
    this.#phase = {
      kind: "registered",
      sinceMs: nowMs,
      heartbeatAtMs: nowMs,
      resyncedAtMs: undefined,
      describeAtMs: undefined,
    };
    return [
      { kind: "registered", sessionId: this.#sessionId },
      deliver,
      { kind: "assignments", epoch: this.#epoch, sessionId: this.#sessionId },
      ...this.#tick(nowMs),
    ];
  }

  #heartbeatAnswered(nowMs: number, periodMs: number): readonly SessionCommand[] {
    if (this.#phase.kind !== "registered") return [];
    // SwarmKit's dispatcher may answer 0, which means "no opinion".
    if (periodMs > 0) this.#periodMs = Math.max(periodMs, MIN_PERIOD_MS);
    this.#phase = { ...this.#phase, heartbeatAtMs: nowMs + this.#periodMs };
    return [];
  }

  #broken(nowMs: number, reason: string, silent = false): readonly SessionCommand[] {
    if (this.#phase.kind === "idle" || this.#phase.kind === "pausing") return [];
    if (this.#phase.kind === "registered") {
      this.#disconnectedAtMs = nowMs;
      if (nowMs - this.#phase.sinceMs >= STABLE_MS) this.#failures = 0;
    }
    const maxBackoffMs = this.#isFastRetry(nowMs) ? FAST_RETRY_MAX_BACKOFF_MS : MAX_RETRY_BACKOFF_MS;
    const pauseMs = backOffMs(this.#failures++, this.#random(), maxBackoffMs);
    const effect = `this node ${this.registered ? "lost the connection to the manager" : "cannot connect to a manager"}`;
    const commands = this.#close({ silent });
    this.#phase = { kind: "pausing", untilMs: nowMs + pauseMs };
    const line = connectionLine(effect, reason, `tswarmd tries again in ${Math.round(pauseMs)} ms`);
    return [...commands, { kind: "log", line }];
  }

  /**
   * Opens a new session to send the new description. Changes in quick succession, as when the cluster's root changes, are sent together.
   */
  #descriptionChanged(nowMs: number): readonly SessionCommand[] {
    if (this.#phase.kind !== "registered") return [];
    const atMs = this.#describedAtMs + MIN_DESCRIBE_INTERVAL_MS;
    if (nowMs < atMs) {
      this.#phase = { ...this.#phase, describeAtMs: atMs };
      return [];
    }
    this.#describedAtMs = nowMs;
    return [...this.#close(), ...this.#open(nowMs)];
  }

  #resync(nowMs: number): readonly SessionCommand[] {
    if (this.#phase.kind !== "registered") return [];
    const { resyncedAtMs } = this.#phase;
    if (resyncedAtMs !== undefined && nowMs - resyncedAtMs < MIN_RESYNC_INTERVAL_MS) {
      return this.#broken(nowMs, "assignments were lost repeatedly");
    }
    this.#phase = { ...this.#phase, resyncedAtMs: nowMs };
    return [
      { kind: "log", line: "missed an assignment: requesting a full resync" },
      { kind: "assignments", epoch: this.#epoch, sessionId: this.#sessionId },
    ];
  }

  #tick(nowMs: number): readonly SessionCommand[] {
    switch (this.#phase.kind) {
      case "idle":
        return [];
      case "pausing":
        return nowMs >= this.#phase.untilMs ? this.#open(nowMs) : [];
      case "opening":
        return nowMs >= this.#phase.deadlineMs ? this.#broken(nowMs, "the manager did not answer in time", true) : [];
      case "registered":
        if (nowMs >= (this.#phase.describeAtMs ?? Number.POSITIVE_INFINITY)) return this.#descriptionChanged(nowMs);
        return [...this.#heartbeat(nowMs), ...this.#send(nowMs)];
    }
  }

  #heartbeat(nowMs: number): readonly SessionCommand[] {
    if (this.#phase.kind !== "registered") return [];
    if (this.#phase.heartbeatAtMs === undefined || nowMs < this.#phase.heartbeatAtMs) return [];
    this.#phase = { ...this.#phase, heartbeatAtMs: undefined };
    const timeoutMs = Math.max(this.#periodMs, MIN_PERIOD_MS);
    return [{ kind: "heartbeat", epoch: this.#epoch, sessionId: this.#sessionId, timeoutMs }];
  }

  #send(nowMs: number): readonly SessionCommand[] {
    const batch = this.#statuses.take(nowMs);
    return batch ? [{ kind: "send", epoch: this.#epoch, sessionId: this.#sessionId, batch }] : [];
  }
}

function logCommand(line: string): SessionCommand {
  return { kind: "log", line };
}

function earliest(a: number | undefined, b: number | undefined): number | undefined {
  if (a === undefined) return b;
  return b === undefined ? a : Math.min(a, b);
}
