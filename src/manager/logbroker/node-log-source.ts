/** Tracks one node's part in a log subscription: what the node was asked for, how far it has got, and which of its lines wait to be forwarded. */
import type { LogMessage, LogSubscriptionOptions } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { TAIL_ALL } from "../../model/logs/log-protocol.js";
import type { MergeLane, OrderedMerge } from "../../model/logs/ordered-merge.js";
import { ResumePoint } from "../../model/logs/resume-point.js";
import { mayHaveOutput } from "./selection.js";

export type NodeLogSourceState =
  /** The node does not listen yet, and is waited for. */
  | "unheard"
  /** The node was told of the subscription. */
  | "asked"
  | "publishing"
  /** The node has sent everything. */
  | "done"
  /** The node's logs cannot be retrieved; `reason` says why. */
  | "missing";

/**
 * After this many broken streams in a row without a new line, the node is not asked again. A few retries cover a reconnect without looping on a broken
 * node.
 */
const MAX_BREAKS = 3;

export class NodeLogSource {
  readonly nodeId: string;
  readonly merge: MergeLane<LogMessage>;
  state: NodeLogSourceState = "unheard";
  /** The reason why the logs are missing. */
  reason = "";
  /** How long the node has sent nothing, as counted by the subscription that waits for it. */
  silentMs = 0;
  /** The number of the current publisher; each later one replaces the one before. */
  publisher = 0;
  /** Whether the node signals that it is idle by a message without lines, as tswarm's agents do. A following reader does not wait for agents that do not. */
  saysRest = true;
  readonly #tasks = new Map<string, Task>();
  readonly #services = new Set<string>();
  readonly #resume = new ResumePoint();
  #hasPublished = false;
  #breaks = 0;
  readonly #waiting: (() => void)[] = [];

  constructor(nodeId: string, merge: OrderedMerge<LogMessage>) {
    this.nodeId = nodeId;
    this.merge = merge.open(() => this.#notifyDrained());
  }

  /**
   * Adds or updates a selected task of the node.
   * @returns whether the task was not known before
   */
  add(task: Task): boolean {
    const isNew = !this.#tasks.has(task.id);
    this.#tasks.set(task.id, task);
    this.#services.add(task.serviceId);
    return isNew;
  }

  /** Removes a task that the cluster has deleted; its last lines may still arrive. */
  remove(taskId: string): void {
    this.#tasks.delete(taskId);
  }

  /** Returns whether the node has, or had, a task of this service. */
  hasService(serviceId: string): boolean {
    return this.#services.has(serviceId);
  }

  task(id: string): Task | undefined {
    return this.#tasks.get(id);
  }

  /** The names of the tasks that can have written something. */
  get sources(): readonly string[] {
    return [...this.#tasks.values()].filter(mayHaveOutput).map(taskLabel);
  }

  /** Whether the log would be incomplete without this node. */
  get isNeeded(): boolean {
    return this.#hasPublished || this.#tasks.size === 0 || this.sources.length > 0;
  }

  /** Returns what the node must be asked for now: after a break, only what follows the lines that have arrived. */
  options(first: LogSubscriptionOptions): LogSubscriptionOptions {
    const { since } = this.#resume;
    return this.#hasPublished && since ? { ...first, since, tail: TAIL_ALL } : first;
  }

  /** Drops the messages that were already received before a reconnect, and returns the others. */
  fresh(messages: readonly LogMessage[]): readonly LogMessage[] {
    if (messages.length > 0) this.#hasPublished = true;
    const fresh = messages.filter((message) => this.#resume.take(message));
    if (fresh.length > 0) this.#breaks = 0;
    return fresh;
  }

  /** Resolves when all messages have been passed on; those that an earlier publisher has left go first. */
  async offer(messages: readonly LogMessage[], passOn: () => void): Promise<void> {
    while (this.merge.isFilled) await this.#whenDrained();
    if (this.state !== "publishing") return;
    const drained = this.#whenDrained();
    this.merge.offer(messages);
    if (!this.saysRest) this.merge.rest();
    passOn();
    await drained;
  }

  /** Prepares for a node that may send again what it has sent before. */
  cut(): void {
    this.#resume.broke();
  }

  /** Records that the node's stream broke. @returns whether it is worth asking again */
  broke(): boolean {
    this.cut();
    this.#breaks++;
    return this.#breaks <= MAX_BREAKS;
  }

  #whenDrained(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #notifyDrained(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
