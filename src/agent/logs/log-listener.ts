/** Listens for log subscriptions at the manager that the node has its session with, and serves those that concern this node. */

import type { Client } from "@grpc/grpc-js";
import { DispatcherService } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import { LogBrokerService, type SubscriptionMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { callUnary } from "../../rpc/client-call.js";
import { connectionLine } from "../connection-line.js";
import { backOffMs } from "../retry-backoff.js";
import type { TaskLogs } from "../runtime/task-logs.js";
import { openPublisher } from "./log-publisher.js";
import { LogSubscription } from "./log-subscription.js";

/** A connection to a manager's log broker, held while the node listens there. */
export interface BrokerConnection {
  readonly address: string;
  readonly client: Client;
  release(): void;
}

export interface LogListenerOptions {
  readonly nodeId: string;
  /** Connects to the manager of the session. @throws Error when there is none */
  readonly connect: () => BrokerConnection;
  readonly tasks: () => readonly Task[];
  /** Returns the logs of the runtime that runs the task. */
  readonly logsOf: (task: Task) => TaskLogs;
  readonly clock: Clock;
  readonly random: () => number;
  readonly log: Log;
}

/** The limit on concurrent subscriptions, because each holds files open. Further ones get no output from this node, and the manager tells their readers so. */
const MAX_SUBSCRIPTIONS = 64;
/** A stream that lasted this long resets the backoff. A manager that rejects the stream ends it much sooner. */
const STABLE_MS = 5000;
/** The jitter that is added to each reconnection, so that the nodes do not all reconnect at once when a leader is lost. */
const JITTER_MS = 1000;

/** How long a move waits for the manager that it leaves, which may be dead. */
const MOVE_TIMEOUT_MS = 3000;

interface ActiveSubscription {
  readonly subscription: LogSubscription;
  readonly abort: AbortController;
}

export class LogListener {
  readonly #options: LogListenerOptions;
  readonly #running = new Map<string, ActiveSubscription>();
  /** The address of the manager that the node listens at. */
  #address: string | undefined;
  readonly #stop = new AbortController();
  #move = new AbortController();
  #loop: Promise<void> | undefined;
  #published: Promise<void> = Promise.resolve();

  constructor(options: LogListenerOptions) {
    this.#options = options;
  }

  /** Moves to the manager that the session is with now. */
  follow(address: string): void {
    if (this.#stop.signal.aborted) return;
    if (this.#address !== address) this.#move.abort();
    this.#loop ??= this.#listen();
  }

  /** Must be called when tasks were added or removed, or when their statuses changed. */
  tasksChanged(): void {
    for (const { subscription } of this.#running.values()) subscription.wake();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#move.abort();
    await this.#loop;
    await this.#published;
  }

  async #listen(): Promise<void> {
    const { clock, random, log } = this.#options;
    let attempt = 0;
    while (!this.#stop.signal.aborted) {
      this.#move = new AbortController();
      const begunMs = clock.steady();
      const failure = await this.#listenOnce(this.#move.signal).catch((error: Error) => error);
      if (this.#stop.signal.aborted) return;
      attempt = clock.steady() - begunMs > STABLE_MS ? 0 : attempt + 1;
      if (attempt === WARN_AFTER_FAILURES) {
        const effect = `"tsctl service logs" cannot show the tasks of this node`;
        // What helps a cluster without a leader is in the line about the session.
        const line = connectionLine(effect, failure.message, "tswarmd keeps trying");
        log(line.replace(/(?<=tswarmd keeps trying); .*/, ""), "warning");
      }
      // After a move the next attempt follows at once; otherwise it waits for a random time.
      const pauseMs = backOffMs(attempt, random()) + random() * JITTER_MS;
      if (!this.#move.signal.aborted) await clock.pause(pauseMs, this.#move.signal);
    }
  }

  /** Listens until the stream is over. It rejects, or resolves with the reason. */
  #listenOnce(moved: AbortSignal): Promise<Error> {
    const { address, client, release } = this.#options.connect();
    this.#address = address;
    const { path, requestSerialize, responseDeserialize } = LogBrokerService.listenSubscriptions;
    const stream = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {});
    return new Promise((resolve) => {
      let isOver = false;
      const end = (reason: Error) => {
        if (isOver) return;
        isOver = true;
        moved.removeEventListener("abort", leave);
        stream.cancel();
        // Without the stream, nobody would say when a subscription ends.
        for (const id of [...this.#running.keys()]) this.#end(id);
        const closed = moved.aborted && !this.#stop.signal.aborted ? untilForwarded(client) : Promise.resolve();
        void closed.then(() => {
          release();
          resolve(reason);
        });
      };
      const leave = () => end(new Error("the session moved to another manager"));
      moved.addEventListener("abort", leave, { once: true });
      stream.on("data", (message: SubscriptionMessage) => {
        if (!isOver) this.#received(message, client);
      });
      stream.on("error", end);
      stream.on("end", () => end(new Error("the manager closed the stream")));
    });
  }

  #received(message: SubscriptionMessage, client: Client): void {
    this.#end(message.id);
    if (!message.close && this.#running.size < MAX_SUBSCRIPTIONS) {
      const done = this.#serve(message, client);
      this.#published = this.#published.then(() => done);
    }
  }

  #end(id: string): void {
    const running = this.#running.get(id);
    this.#running.delete(id);
    running?.abort.abort();
  }

  async #serve(message: SubscriptionMessage, client: Client): Promise<void> {
    const { nodeId, tasks, logsOf, log } = this.#options;
    const publisher = openPublisher(client, message.id);
    const subscription = new LogSubscription(message, { nodeId, tasks, logsOf, publisher });
    const abort = new AbortController();
    abort.signal.addEventListener("abort", () => publisher.cancel(), { once: true });
    const running = { subscription, abort };
    this.#running.set(message.id, running);
    try {
      await subscription.run(abort.signal);
    } catch (error) {
      // The manager learns of the failure from the end of the stream, and asks again where that is useful.
      if (!abort.signal.aborted) log(`log subscription ${message.id}: ${(error as Error).message}`, "warning");
    } finally {
      publisher.cancel();
      if (this.#running.get(message.id) === running) this.#running.delete(message.id);
    }
  }
}

/** The number of consecutive failures at which a warning is logged; fewer are normal during an election. */
const WARN_AFTER_FAILURES = 5;

/**
 * Waits until the leader has seen the end of a stream, by a call that takes the same way and has no effect. Docker's broker forgets a node when any of
 * its streams ends, so the next one must not overtake that.
 */
async function untilForwarded(client: Client): Promise<void> {
  await callUnary(client, DispatcherService.heartbeat, { sessionId: "" }, { timeoutMs: MOVE_TIMEOUT_MS }).catch(
    () => undefined,
  );
}
