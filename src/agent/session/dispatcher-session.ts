/**
 * Holds the node's session with a dispatcher: it carries out the commands of the session machine and feeds the results back into it.
 */

import type { AssignmentsMessage, SessionMessage } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type EncryptionKey,
  NodeDescription,
  type TaskStatus,
  type WeightedPeer,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Clock, systemClock } from "../../async/clock.js";
import { plainConnectionError } from "../../log/connection-error.js";
import type { Log } from "../../log/log.js";
import {
  DispatcherError,
  type DispatcherStream,
  type DispatcherTransport,
  type SessionFailure,
} from "./dispatcher-transport.js";
import { RPC_TIMEOUT_MS, type SessionCommand, type SessionInput, SessionMachine } from "./session-machine.js";
import type { StatusBatch } from "./status-queue.js";

/** The receiver of the node's assignments; the worker is one. */
export interface AssignmentHandler {
  streamOpened(): void;
  apply(message: AssignmentsMessage): "applied" | "resync";
  /** Returns the last status of every task. */
  statuses(): ReadonlyMap<string, TaskStatus>;
}

export interface DispatcherSessionOptions {
  /** Connects to one of the managers; called for each attempt. @throws when no manager is known */
  readonly connect: () => DispatcherTransport;
  readonly describe: () => NodeDescription;
  readonly assignments: AssignmentHandler;
  /** Receives the node as the managers see it: role, availability, network attachments. */
  readonly onNode: (node: Node) => void;
  readonly onManagers?: (managers: readonly WeightedPeer[]) => void;
  readonly onNetworkKeys?: (keys: readonly EncryptionKey[]) => void;
  readonly onRootCa?: (certificates: Uint8Array) => void;
  /** Called with the cluster's choice of a load balancer, whether it has changed or not. */
  readonly onLoadBalancer?: ((choice: string) => void) | undefined;
  /** Called with the cluster's level, whether it has changed or not. */
  readonly onLevel?: ((level: number) => void) | undefined;
  /** Called when the session is established and when it has ended. */
  readonly onRegistered?: (registered: boolean) => void;
  /** Called with the reason why a session ended or could not be established. */
  readonly onBroken?: (reason: string) => void;
  readonly log: Log;
  readonly random?: () => number;
  readonly clock?: Clock;
}

/** A single shared error, because creating one each time would cost more than setting the timer. */
const TIMER_RESET = new Error("the timer was rescheduled");
const UNKNOWN_FAILURE = { sessionInvalid: false, silent: false };
/** The interval for checking whether the node's description (labels, memory, drivers) has changed. SwarmKit's agent uses the same. */
const DESCRIBE_INTERVAL_MS = 20_000;
const VALIDITY_ERROR = /certificate is not yet valid|certificate has expired/;

interface OpenSession {
  readonly epoch: number;
  readonly transport: DispatcherTransport;
  stream: DispatcherStream | undefined;
  assignments: DispatcherStream | undefined;
}

export class DispatcherSession {
  readonly #options: DispatcherSessionOptions;
  readonly #clock: Clock;
  readonly #machine: SessionMachine;
  #open: OpenSession | undefined;
  #announced: Uint8Array | undefined;
  #timer = new AbortController();
  /** The time that the timer is set to. */
  #timerAtMs: number | undefined;
  #describing = new AbortController();

  constructor(options: DispatcherSessionOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#machine = new SessionMachine(options.random ?? Math.random);
  }

  get registered(): boolean {
    return this.#machine.registered;
  }

  start(): void {
    this.#step({ kind: "start" });
    void this.#pollDescription();
  }

  stop(): void {
    this.#describing.abort();
    this.#step({ kind: "stop" });
    this.#timer.abort();
  }

  /** Checks the node's description at once, because it may have changed. */
  describeAnew(): void {
    if (!this.#announced) return;
    const now = NodeDescription.encode(this.#options.describe()).finish();
    if (!Buffer.from(now).equals(this.#announced)) this.#step({ kind: "descriptionChanged" });
  }

  /** Reports the status of a task to the dispatcher, soon and batched with others; only the newest status of a task counts. */
  report(taskId: string, status: TaskStatus): void {
    this.#step({ kind: "status", taskId, status });
  }

  #step(input: SessionInput): void {
    for (const command of this.#machine.step(this.#clock.steady(), input)) this.#execute(command);
    void this.#resetTimer();
  }

  async #resetTimer(): Promise<void> {
    const { wakeAtMs } = this.#machine;
    if (wakeAtMs === this.#timerAtMs) return;
    this.#timerAtMs = wakeAtMs;
    this.#timer.abort(TIMER_RESET);
    if (wakeAtMs === undefined) return;
    const timer = new AbortController();
    this.#timer = timer;
    await this.#clock.pause(Math.max(0, wakeAtMs - this.#clock.steady()), timer.signal);
    if (timer.signal.aborted) return;
    this.#timerAtMs = undefined;
    this.#step({ kind: "tick" });
  }

  #execute(command: SessionCommand): void {
    const { assignments, log, onRegistered } = this.#options;
    switch (command.kind) {
      case "open":
        this.#openSession(command.epoch, command.sessionId);
        break;
      case "close":
        this.#closeSession(command.failure);
        break;
      case "assignments":
        this.#openAssignments(command.sessionId);
        break;
      case "heartbeat":
        void this.#heartbeat(command.sessionId, command.timeoutMs);
        break;
      case "send":
        void this.#send(command.sessionId, command.batch);
        break;
      case "registered":
        log(`session ${command.sessionId} with the dispatcher is established`);
        for (const [taskId, status] of assignments.statuses()) {
          this.#machine.step(this.#clock.steady(), { kind: "status", taskId, status });
        }
        onRegistered?.(true);
        // The description may have changed while the session was being opened.
        queueMicrotask(() => this.describeAnew());
        break;
      case "lost":
        onRegistered?.(false);
        break;
      case "deliver":
        this.#deliver(command.message);
        break;
      case "log":
        log(command.line, "warning");
        break;
    }
  }

  #openSession(epoch: number, sessionId: string): void {
    const description = this.#options.describe();
    this.#announced = NodeDescription.encode(description).finish();
    let transport: DispatcherTransport;
    try {
      transport = this.#options.connect();
    } catch (error) {
      const { message } = error as Error;
      queueMicrotask(() => this.#step({ kind: "broken", epoch, reason: message, sessionInvalid: false }));
      return;
    }
    const open: OpenSession = { epoch, transport, stream: undefined, assignments: undefined };
    this.#open = open;
    open.stream = transport.session(sessionId, description, {
      message: (message) => this.#step({ kind: "message", epoch, message }),
      loadBalancer: this.#options.onLoadBalancer,
      level: this.#options.onLevel,
      end: (error) => this.#broken(epoch, error),
    });
  }

  #closeSession(failure: SessionFailure | undefined): void {
    const open = this.#open;
    this.#open = undefined;
    open?.stream?.cancel();
    open?.assignments?.cancel();
    open?.transport.close(failure);
  }

  #openAssignments(sessionId: string): void {
    const open = this.#open;
    if (!open) return;
    open.assignments?.cancel();
    this.#options.assignments.streamOpened();
    open.assignments = open.transport.assignments(sessionId, {
      message: (message) => {
        const result = this.#options.assignments.apply(message);
        if (result === "resync") this.#step({ kind: "resync", epoch: open.epoch });
      },
      end: (error) => this.#broken(open.epoch, error),
    });
  }

  async #heartbeat(sessionId: string, timeoutMs: number): Promise<void> {
    const open = this.#open;
    if (!open) return;
    try {
      const { periodMs } = await open.transport.heartbeat(sessionId, timeoutMs);
      this.#step({ kind: "heartbeatAnswered", epoch: open.epoch, periodMs });
    } catch (error) {
      this.#broken(open.epoch, error);
    }
  }

  async #send(sessionId: string, batch: StatusBatch): Promise<void> {
    const open = this.#open;
    if (!open) return;
    const { epoch } = open;
    try {
      const refused = await open.transport.updateTaskStatus(sessionId, batch, RPC_TIMEOUT_MS);
      for (const { taskId, reason } of refused) {
        this.#options.log(
          `the manager rejected the status report of task ${taskId}: ${reason}; the managers may show an outdated state for this task`,
          "warning",
        );
      }
      this.#step({ kind: "statusesTaken", epoch });
    } catch (error) {
      if (error instanceof DispatcherError && error.refused) {
        this.#step({ kind: "statusesRefused", epoch, reason: error.message });
      } else {
        this.#broken(epoch, error);
      }
    }
  }

  #broken(epoch: number, error: unknown): void {
    this.#options.onBroken?.((error as Error).message);
    const { sessionInvalid, silent } = error instanceof DispatcherError ? error : UNKNOWN_FAILURE;
    const reason = describeConnectionError((error as Error).message, new Date());
    this.#step({ kind: "broken", epoch, reason, sessionInvalid, silent });
  }

  /** Passes on the parts of a session message. After the first message, an empty list means "nothing new". */
  #deliver(message: SessionMessage): void {
    const { onNode, onManagers, onNetworkKeys, onRootCa } = this.#options;
    if (message.node) onNode(message.node);
    if (message.managers.length > 0) onManagers?.(message.managers);
    if (message.networkBootstrapKeys.length > 0) onNetworkKeys?.(message.networkBootstrapKeys);
    if (message.RootCA.length > 0) onRootCa?.(message.RootCA);
  }

  async #pollDescription(): Promise<void> {
    const { signal } = this.#describing;
    while (!signal.aborted) {
      await this.#clock.pause(DESCRIBE_INTERVAL_MS, signal);
      if (!signal.aborted) this.describeAnew();
    }
  }
}

/**
 * Explains why no connection was established, without the text that grpc-js puts around the reason, and with the clock's time where that is
 * the cause. Pure.
 */
export function describeConnectionError(message: string, now: Date): string {
  const text = plainConnectionError(message).trim();
  return VALIDITY_ERROR.test(text) ? `${text}: this host's clock says ${now.toISOString().slice(0, 16)}Z` : text;
}
