/** The streams on which nodes publish their logs for one subscription. Each node has one, and a later one replaces it. */
import type { LogContext, LogMessage, LogSelector } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { isNotice } from "../../model/logs/log-protocol.js";
import { aborted, permissionDenied } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import type { NodeLogSource } from "./node-log-source.js";
import { isNamed, isSelected } from "./selection.js";

/** A publisher takes what a node publishes. */
export interface Publisher {
  /** Resolves when the reader has taken the messages. @throws StatusError when they are no longer of use */
  take(messages: readonly LogMessage[]): Promise<void>;
  /** Rejects when the subscription ends, or when another publisher replaces this one. */
  readonly over: Promise<never>;
  /** Records that the node has sent everything. */
  close(): void;
  /** Records that the stream broke. */
  broke(): void;
}

export interface PublishersDependencies {
  readonly store: Store;
  readonly selector: LogSelector;
  /** Sends the reader what can be sent now. */
  passOn(): void;
  say(context: LogContext | undefined, text: string): void;
  /** Called when a node has sent everything. */
  done(lane: NodeLogSource): void;
  /** Called when a node's stream broke. */
  broke(lane: NodeLogSource): void;
}

/** A notice is one sentence and bypasses backpressure, so a longer one is truncated. */
const MAX_NOTICE_BYTES = 512;

export class Publishers {
  readonly #deps: PublishersDependencies;
  /** The functions that end the current publishers. */
  readonly #ends = new Map<NodeLogSource, (reason: Error) => void>();
  #isOver = false;

  constructor(dependencies: PublishersDependencies) {
    this.#deps = dependencies;
  }

  open(lane: NodeLogSource): Publisher {
    const number = ++lane.publisher;
    this.#ends.get(lane)?.(
      aborted("this log stream was closed, because the node has opened a newer one; no action is needed"),
    );
    const over = new Promise<never>((_resolve, reject) => this.#ends.set(lane, reject));
    // The publisher awaits this promise only while it waits for the reader, so a rejection at another time must not count as unhandled.
    over.catch(() => undefined);
    lane.state = "publishing";
    lane.silentMs = 0;
    const isCurrent = () => !this.#isOver && lane.publisher === number && lane.state === "publishing";
    return {
      over,
      take: async (messages) => {
        if (isCurrent()) await this.#take(lane, messages, over);
      },
      close: () => {
        if (!isCurrent()) return;
        this.#ends.delete(lane);
        this.#deps.done(lane);
      },
      broke: () => {
        if (!isCurrent()) return;
        this.#ends.delete(lane);
        this.#deps.broke(lane);
      },
    };
  }

  /** Ends the publisher of a node that is not waited for any more, if it has one. */
  end(lane: NodeLogSource, reason: Error): void {
    this.#ends.get(lane)?.(reason);
    this.#ends.delete(lane);
  }

  endAll(reason: Error): void {
    this.#isOver = true;
    for (const end of this.#ends.values()) end(reason);
    this.#ends.clear();
  }

  async #take(lane: NodeLogSource, messages: readonly LogMessage[], over: Promise<never>): Promise<void> {
    const { passOn, say } = this.#deps;
    lane.silentMs = 0;
    for (const message of messages) this.#check(lane, message);
    for (const message of messages)
      if (isNotice(message)) say(message.context, message.data.toString("utf8", 0, MAX_NOTICE_BYTES));
    const lines = lane.fresh(messages.filter((message) => !isNotice(message)));
    if (lines.length > 0) {
      await Promise.race([lane.offer(lines, passOn), over]);
      lane.silentMs = 0;
    } else if (messages.length === 0) {
      lane.saysRest = true;
      lane.merge.rest();
      passOn();
    }
  }

  /** Checks that a node publishes only for the selected ones of its own tasks. @throws StatusError */
  #check(lane: NodeLogSource, message: LogMessage): void {
    const { taskId, nodeId, serviceId } = message.context!;
    if (taskId === "") return;
    const { store, selector } = this.#deps;
    const task = lane.task(taskId) ?? store.view((read) => read.get("task", taskId));
    const isOwn = task
      ? task.nodeId === nodeId && task.serviceId === serviceId && isSelected(selector, task)
      : lane.hasService(serviceId) && isNamed(selector, { taskId, serviceId, nodeId });
    if (!isOwn)
      throw permissionDenied(
        `log lines were refused, because the logs of task ${taskId} were not requested from node ${nodeId}`,
      );
  }
}
