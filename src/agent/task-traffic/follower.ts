/** Serves one call of Follow on the main thread: it merges the events of its thread with the resolver's. */
import { Worker } from "node:worker_threads";
import {
  ConnectionEvent,
  type FollowResponse,
  ConnectionEvent_Outcome as Outcome,
} from "../../api/generated/tswarm/v1/task_traffic.js";
import { bundlePath } from "../../host/installation.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { LookUp } from "../dns/missed-names.js";
import { EventBatch, MAX_EVENTS } from "./event-batch.js";
import type { SandboxAddress } from "./sandbox.js";
import type { FollowOrder } from "./traffic-worker.js";

/** A program tries its search domains in turn, so a name counts as missing only if none has it within this time. */
const SEARCH_MS = 500;

export class Follower implements Disposable {
  readonly #thread = new Worker(bundlePath("task-traffic"));
  readonly #batch = new EventBatch();
  /** By task and name, oldest first. */
  readonly #misses = new Map<string, ConnectionEvent>();
  /** The followed task in the sandbox of each owner. */
  #taskIds = new Map<string, string>();
  #failure: Error | undefined;
  /** Resolves when the thread has its first list, or has failed. */
  readonly listening: Promise<unknown>;

  constructor() {
    this.listening = new Promise((resolve) => this.#thread.once("message", resolve).once("error", resolve));
    const handle = (message: FollowResponse | Error): void => {
      if (message instanceof Error) this.#failure = message;
      else {
        for (const event of message.events) this.#batch.add(event);
        this.#batch.omit(message.omitted);
      }
    };
    this.#thread.on("message", handle).on("error", handle);
  }

  [Symbol.dispose](): void {
    this.#thread.postMessage("stop" satisfies FollowOrder);
  }

  /** Of tasks that share a sandbox, the first gets its events. */
  follow(tasks: readonly (readonly [taskId: string, sandbox: SandboxAddress])[]): void {
    this.#taskIds = new Map(tasks.toReversed().map(([taskId, { ownerId }]) => [ownerId, taskId]));
    const order: FollowOrder = new Map(tasks.filter(([taskId, { ownerId }]) => this.#taskIds.get(ownerId) === taskId));
    this.#thread.postMessage(order);
  }

  add(event: ConnectionEvent): void {
    this.#batch.add(event);
  }

  onLookUp({ taskId: ownerId, name, isFound, isUnlisted }: LookUp): void {
    const taskId = this.#taskIds.get(ownerId);
    if (taskId === undefined) return;
    const id = `${taskId} ${name}`;
    const known = this.#misses.get(id);
    if (isFound) this.#misses.delete(id);
    else if (known) this.#misses.set(id, { ...known, isUnlisted: known.isUnlisted || isUnlisted });
    else if (this.#misses.size >= MAX_EVENTS) this.#batch.omit(1);
    else
      this.#misses.set(
        id,
        ConnectionEvent.fromPartial({ taskId, atMs: Date.now(), outcome: Outcome.NAME_NOT_FOUND, name, isUnlisted }),
      );
  }

  /** @throws StatusError when the node cannot listen */
  take(): FollowResponse | undefined {
    if (this.#failure) throw failedPrecondition(`this node cannot follow connections: ${this.#failure.message}`);
    for (const [id, event] of this.#misses) {
      if (Date.now() - event.atMs < SEARCH_MS) break;
      this.#misses.delete(id);
      this.#batch.add(event);
    }
    return this.#batch.take();
  }
}
