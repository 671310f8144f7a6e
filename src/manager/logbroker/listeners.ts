/** Listeners are the nodes that take log subscriptions, each with the stream over which it is told of them. */
import type { SubscriptionMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { ResponseStream } from "../../rpc/server-call.js";
import { aborted, resourceExhausted } from "../../rpc/status-error.js";

/** A node that leaves this many messages unread is disconnected. That is several times what opening and closing all allowed subscriptions sends. */
const MAX_UNREAD = 10_000;

interface Listener {
  readonly stream: ResponseStream<SubscriptionMessage>;
  unread: number;
}

export class Listeners {
  readonly #listeners = new Map<string, Listener>();
  readonly #left: (nodeId: string) => void;

  /**
   * Creates an empty set of listeners.
   * @param left called when a node no longer listens
   */
  constructor(left: (nodeId: string) => void) {
    this.#left = left;
  }

  has(nodeId: string): boolean {
    return this.#listeners.has(nodeId);
  }

  get count(): number {
    return this.#listeners.size;
  }

  /** Adds a node's stream, which replaces an earlier one of the same node. */
  add(nodeId: string, stream: ResponseStream<SubscriptionMessage>): void {
    const listener: Listener = { stream, unread: 0 };
    const before = this.#listeners.get(nodeId);
    this.#listeners.set(nodeId, listener);
    before?.stream.end(aborted("this node opened a new subscription stream"));
    if (before) this.#left(nodeId);
    stream.onDrain(() => {
      listener.unread = 0;
    });
    stream.onClose(() => {
      if (this.#listeners.get(nodeId) !== listener) return;
      this.#listeners.delete(nodeId);
      this.#left(nodeId);
    });
  }

  /**
   * Sends a subscription message to a node.
   * @returns false when the node does not listen
   */
  tell(nodeId: string, message: SubscriptionMessage): boolean {
    const listener = this.#listeners.get(nodeId);
    if (!listener) return false;
    listener.stream.send(message);
    if (listener.stream.blocked && ++listener.unread > MAX_UNREAD) {
      listener.stream.end(
        resourceExhausted(
          "the manager closed the stream of log requests, because this node reads them too slowly; the node reconnects by itself",
        ),
      );
      return false;
    }
    return true;
  }

  end(reason: Error): void {
    for (const { stream } of [...this.#listeners.values()]) stream.end(reason);
  }
}
