/** The messages that wait for one peer, in two bounded queues: one for urgent messages and one for all others. */
import { type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import { messageBytes } from "./batch-writer.js";
import type { TransportLimits } from "./limits.js";

/** The urgent messages, which are small and useless when they arrive late. Raft does not depend on the order of messages. */
const URGENT: ReadonlySet<MessageType> = new Set([
  MessageType.MsgHeartbeat,
  MessageType.MsgHeartbeatResp,
  MessageType.MsgVote,
  MessageType.MsgVoteResp,
  MessageType.MsgPreVote,
  MessageType.MsgPreVoteResp,
  MessageType.MsgTimeoutNow,
  MessageType.MsgTransferLeader,
  MessageType.MsgReadIndex,
  MessageType.MsgReadIndexResp,
]);

export interface Batch {
  readonly messages: Message[];
  /** The encoded size of each message, without its frame. */
  readonly sizes: number[];
}

export class Outbox {
  readonly #limits: TransportLimits;
  readonly #urgent = new MessageQueue();
  readonly #bulk = new MessageQueue();
  #dropped = 0;

  constructor(limits: TransportLimits) {
    this.#limits = limits;
  }

  get messages(): number {
    return this.#urgent.length + this.#bulk.length;
  }

  get bytes(): number {
    return this.#urgent.bytes + this.#bulk.bytes;
  }

  /** The number of messages that were dropped since the start. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Queues a message. @returns false when it was dropped */
  push(message: Message): boolean {
    const size = messageBytes(message);
    const isUrgent = URGENT.has(message.type);
    if (isUrgent && this.#urgent.replaceHeartbeat(message, size)) return true;
    const queue = isUrgent ? this.#urgent : this.#bulk;
    const { urgentMessages, queueMessages, queueBytes } = this.#limits;
    if (queue.length >= (isUrgent ? urgentMessages : queueMessages) || (!isUrgent && queue.bytes + size > queueBytes)) {
      this.#dropped++;
      return false;
    }
    queue.push(message, size);
    return true;
  }

  /** Takes the next batch, which starts with the urgent messages and has at least one message when there is any. */
  take(maxBytes: number): Batch {
    const batch: Batch = { messages: [], sizes: [] };
    const left = this.#urgent.move(batch, maxBytes);
    this.#bulk.move(batch, left);
    return batch;
  }

  clear(): void {
    this.#dropped += this.messages;
    this.#urgent.clear();
    this.#bulk.clear();
  }

  /** Counts messages that were taken and did not arrive. */
  lost(count: number): void {
    this.#dropped += count;
  }
}

/** A FIFO queue with operations of constant cost. */
class MessageQueue {
  #messages: Message[] = [];
  #sizes: number[] = [];
  #head = 0;
  bytes = 0;

  get length(): number {
    return this.#messages.length - this.#head;
  }

  push(message: Message, size: number): void {
    this.#messages.push(message);
    this.#sizes.push(size);
    this.bytes += size;
  }

  /**
   * Replaces a waiting heartbeat by a newer one. A heartbeat makes an older one of the same term redundant, except when a read
   * waits for the response to exactly that one.
   * @returns whether an older heartbeat was replaced
   */
  replaceHeartbeat(message: Message, size: number): boolean {
    const { type, term } = message;
    if (type !== MessageType.MsgHeartbeat && type !== MessageType.MsgHeartbeatResp) return false;
    for (let at = this.#messages.length - 1; at >= this.#head; at--) {
      const old = this.#messages[at]!;
      if (old.type !== type) continue;
      if (old.term !== term || (old.context.length > 0 && !old.context.equals(message.context))) return false;
      this.bytes += size - this.#sizes[at]!;
      this.#messages[at] = message;
      this.#sizes[at] = size;
      return true;
    }
    return false;
  }

  /** Moves messages to a batch. @returns how many of the bytes are left */
  move(to: Batch, maxBytes: number): number {
    let left = maxBytes;
    while (this.#head < this.#messages.length) {
      const size = this.#sizes[this.#head]!;
      if (size > left && to.messages.length > 0) {
        left = 0;
        break;
      }
      to.messages.push(this.#messages[this.#head]!);
      to.sizes.push(size);
      this.#head++;
      this.bytes -= size;
      left -= size;
    }
    this.#shrink();
    return Math.max(left, 0);
  }

  clear(): void {
    this.#messages = [];
    this.#sizes = [];
    this.#head = 0;
    this.bytes = 0;
  }

  #shrink(): void {
    if (this.#head === this.#messages.length) {
      if (this.#head > 0) this.clear();
    } else if (this.#head >= 64 && this.#head * 2 >= this.#messages.length) {
      this.#messages.splice(0, this.#head);
      this.#sizes.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
