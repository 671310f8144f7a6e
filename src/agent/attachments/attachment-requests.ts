/**
 * Asks the managers for the attachments of standalone containers, and gives them back. An attachment is a task without a program, which holds a container's
 * addresses on one network. Earlier versions asked for one on all of its networks.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { backOffMs } from "../retry-backoff.js";
import {
  type AttachedContainer,
  AttachmentRequestError,
  containerOfAttachment,
  type RequestedNetwork,
} from "./attached-container.js";
import { type AttachmentCalls, AttachmentError } from "./attachment-calls.js";
import { AttachmentExecutor, type AttachmentExecutorOptions } from "./attachment-executor.js";
import { grantOf } from "./sandbox-plan.js";

export interface AttachmentRequestsOptions extends Omit<AttachmentExecutorOptions, "isAwaited" | "onHeld"> {
  readonly calls: AttachmentCalls;
  /** Returns the tasks of this node. */
  readonly tasks: () => readonly Task[];
  readonly clock: Clock;
  readonly random: () => number;
  readonly log: Log;
}

/** One request for an attachment. */
interface PendingRequest {
  readonly containerId: string;
  /** Called whenever tasks have changed. */
  check(): void;
}

/** The time limit of a request, which is Docker's. */
const REQUEST_TIMEOUT_MS = 20_000;
/**
 * How long after the agent's start its first requests may wait, which is a little shorter than the OCI runtime does. After a power failure the managers may
 * still be booting, and an engine does not try a failed start again.
 */
const BOOT_TIMEOUT_MS = 80_000;
/** How long a disconnection waits for the managers, so that the network can be removed next. The address is given back later if they do not answer. */
const DETACH_WAIT_MS = 2000;

export class AttachmentRequests {
  /** Runs the tasks that are attachments. */
  readonly executor: AttachmentExecutor;
  readonly #options: AttachmentRequestsOptions;
  readonly #pending = new Set<PendingRequest>();
  /** The removals from the cluster that are under way, by attachment id. */
  readonly #detaching = new Map<string, Promise<void>>();
  readonly #stopped = new AbortController();
  /** The end of {@link BOOT_TIMEOUT_MS} in monotonic milliseconds; 0 once a request has succeeded. */
  #bootEndMs = 0;

  constructor(options: AttachmentRequestsOptions) {
    this.#options = options;
    const isAwaited = (id: string) => [...this.#pending].some(({ containerId }) => containerId === id);
    this.executor = new AttachmentExecutor({ ...options, isAwaited, onHeld: () => {} });
  }

  /** Must be called once the tasks of an earlier agent are known. */
  start(): void {
    this.#bootEndMs = this.#options.clock.steady() + BOOT_TIMEOUT_MS;
    for (const task of this.#attachments) this.executor.controller(task);
    this.tasksChanged();
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Returns the attachments that a container has, the oldest first. */
  held(containerId: string): readonly Task[] {
    return this.executor.holding(containerId).map(({ task }) => task);
  }

  /** Resolves when the container has an attachment on each of its networks. @throws AttachmentRequestError, AttachmentError */
  async acquire(container: AttachedContainer): Promise<void> {
    const held = this.held(container.id);
    const missing = container.networks.filter((network) => !held.some((task) => grantOf(task, network)));
    const outcomes = await Promise.allSettled(missing.map((network) => this.#acquire(container, network)));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  /** Ends the attachments of a container, except for those that it uses. */
  async release(containerId: string, used: readonly Task[] = []): Promise<void> {
    const unused = this.executor.holding(containerId).filter(({ task }) => !used.some(({ id }) => id === task.id));
    if (unused.length === 0) return;
    for (const controller of unused) controller.release();
    const done = new AbortController();
    const detached = Promise.all(unused.map(({ task }) => this.#detach(task.id)));
    await Promise.race([detached, this.#options.clock.pause(DETACH_WAIT_MS, done.signal)]);
    done.abort();
  }

  /** Must be called when tasks of this node have changed, so that attachments which have ended are removed from the cluster. */
  tasksChanged(): void {
    const attachments = this.#attachments;
    for (const request of this.#pending) request.check();
    this.executor.keepOnly(new Set(attachments.map(({ id }) => id)));
    for (const { id } of attachments.filter(isTerminal)) void this.#detach(id);
  }

  get #attachments(): readonly Task[] {
    return this.#options.tasks().filter((task) => containerOfAttachment(task) !== undefined);
  }

  async #acquire(container: AttachedContainer, network: RequestedNetwork): Promise<void> {
    const ended = new AbortController();
    let attachmentId: string | undefined;
    const { clock } = this.#options;
    let failure: unknown;
    const end = (reason: unknown): void => {
      if (!ended.signal.aborted) failure = reason;
      ended.abort();
    };
    const check = (): void => {
      const task = this.#attachments.find(({ id }) => id === attachmentId);
      if (this.held(container.id).some((one) => grantOf(one, network))) end(undefined);
      else if (task && isTerminal(task))
        end(new AttachmentRequestError(task.status?.err || `Could not attach to network ${network.target}`));
    };
    const request = { containerId: container.id, check };
    this.#pending.add(request);
    const asked = this.#ask({ ...container, networks: [network] }, ended.signal).then((id) => {
      attachmentId = id;
      check();
    }, end);
    const timeoutMs = Math.max(REQUEST_TIMEOUT_MS, this.#bootEndMs - clock.steady());
    await clock.pause(timeoutMs, AbortSignal.any([ended.signal, this.#stopped.signal]));
    end(new AttachmentRequestError(timeoutMessage(network, attachmentId !== undefined)));
    this.#pending.delete(request);
    if (failure === undefined) {
      this.#bootEndMs = 0;
      return;
    }
    // An attachment that its container did not get would only hold addresses.
    void asked.then(() => (attachmentId === undefined ? undefined : this.#detach(attachmentId)));
    throw failure;
  }

  /** Asks until a manager answers. @returns the id of the attachment @throws AttachmentError for what they refuse */
  async #ask(container: AttachedContainer, cancellation: AbortSignal): Promise<string> {
    const { calls, clock, random } = this.#options;
    for (let attempt = 0; ; attempt++) {
      try {
        return await calls.attach(container);
      } catch (error) {
        if (!(error instanceof AttachmentError && error.isTemporary) || cancellation.aborted) throw error;
        await clock.pause(backOffMs(attempt, random()), cancellation);
      }
    }
  }

  #detach(id: string): Promise<void> {
    const detaching = this.#detaching.get(id) ?? this.#giveBack(id).finally(() => this.#detaching.delete(id));
    this.#detaching.set(id, detaching);
    return detaching;
  }

  async #giveBack(attachmentId: string): Promise<void> {
    const { calls, clock, random, log } = this.#options;
    const { signal } = this.#stopped;
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        await calls.detach(attachmentId);
        break;
      } catch (error) {
        if (attempt === 0) log(`failed to release an address, will retry: ${(error as Error).message}`, "notice");
        await clock.pause(backOffMs(attempt, random()), signal);
      }
    }
  }
}

function isTerminal({ status }: Task): boolean {
  return (status?.state ?? TaskState.NEW) >= TaskState.COMPLETE;
}

function timeoutMessage({ target }: RequestedNetwork, isAccepted: boolean): string {
  const cause = isAccepted
    ? "the leader has accepted the request, but has not sent this node an address"
    : "this node cannot reach the leader of the managers";
  return `Could not attach to network ${target}: ${cause}; run "tsctl doctor" on this node`;
}
