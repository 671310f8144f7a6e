/**
 * What the reader of a subscription gets: the lines of all nodes in one order, as fast as the reader takes them, and notices beside them if it has
 * asked for any.
 */
import type { LogContext, LogMessage, SubscribeLogsMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { compareTimes } from "../../api/time.js";
import { notice } from "../../model/logs/log-protocol.js";
import { OrderedMerge } from "../../model/logs/ordered-merge.js";
import type { ResponseStream } from "../../rpc/server-call.js";
import { NodeLogSource } from "./node-log-source.js";

/** How many lines are merged between size checks. Even lines of the maximum length then stay below gRPC's default limit of 4 MiB. */
const BATCH_LINES = 32;
/** A message is sent at this size: large enough to spread the cost of a message, and small enough for backpressure to act promptly. */
const BATCH_BYTES = 64 * 1024;

export class MergedOutput {
  readonly #stream: ResponseStream<SubscribeLogsMessage>;
  readonly #wantsNotices: boolean;
  readonly #merge = new OrderedMerge<LogMessage>((a, b) => compareTimes(a.timestamp, b.timestamp));
  #hasEnded = false;
  /** How long no line has been sent to the reader, as counted by the subscription. */
  quietMs = 0;

  constructor(stream: ResponseStream<SubscribeLogsMessage>, wantsNotices: boolean) {
    this.#stream = stream;
    this.#wantsNotices = wantsNotices;
  }

  /** Calls the listener when the reader takes messages again. */
  onDrain(listener: () => void): void {
    this.#stream.onDrain(listener);
  }

  /** Whether the reader takes nothing at present. */
  get isBlocked(): boolean {
    return this.#stream.blocked;
  }

  /** Whether any line waits to be sent. */
  get isEmpty(): boolean {
    return this.#merge.isEmpty;
  }

  /** Whether a node is waited for, because its next line may come first. */
  get isAwaiting(): boolean {
    return this.#merge.awaited > 0;
  }

  open(nodeId: string): NodeLogSource {
    return new NodeLogSource(nodeId, this.#merge);
  }

  /** Sends what can be sent now. */
  passOn(): void {
    while (!this.#hasEnded && !this.#stream.blocked && this.#merge.isReady) {
      const messages: LogMessage[] = [];
      for (let bytes = 0; bytes < BATCH_BYTES && this.#merge.isReady;) {
        const some = this.#merge.take(BATCH_LINES);
        for (const { data } of some) bytes += data.length;
        messages.push(...some);
      }
      this.quietMs = 0;
      this.#stream.send({ messages });
    }
  }

  /** Sends a notice at once, past the lines that wait. */
  say(context: LogContext, text: string, nowMs: number): void {
    if (this.#wantsNotices) this.#stream.send({ messages: [notice(context, text, nowMs)] });
  }

  end(reason?: Error): void {
    this.#hasEnded = true;
    this.#stream.end(reason);
  }
}
