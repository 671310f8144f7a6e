/**
 * Sends many calls over one stream, because an HTTP/2 stream for each costs more than most calls themselves. The calls of one turn of the event loop
 * are sent as one message.
 */
import { refusalIn } from "../../api/call-refusal.js";
import { type BatchedCall, CallBatch, CallBatchesService, ResultBatch } from "../../api/generated/tswarm/v1/calls.js";
import { Status } from "../../operations/rpc-status.js";
import type { Channel, Exchange, UnaryResponse } from "./channel.js";
import { CallFailure } from "./errors.js";

const { path: EXCHANGE } = CallBatchesService.exchange;
/** The number of calls that are sent without waiting for the end of the turn, so that the manager can begin with them. */
const FLUSH_AT_CALLS = 16;
/** The size at which a batch takes no further calls, which keeps its message far below the server's size limit. */
const BATCH_BYTES = 1024 * 1024;
/** The time after which an unused stream is closed, because a manager that stops waits for open streams. */
const IDLE_MS = 250;

interface Pending {
  readonly call: BatchedCall;
  readonly deadlineMs: number;
  resolve(answer: UnaryResponse): void;
  reject(error: unknown): void;
}

export class CallBatcher {
  /** The calls without an answer, by id, the oldest first. */
  readonly #pending = new Map<number, Pending>();
  #unsent: Pending[] = [];
  #exchange: Exchange | undefined;
  #isSending = false;
  #isFlushScheduled = false;
  #lastId = 0;
  #timer: NodeJS.Timeout | undefined;
  #timerMs = Number.POSITIVE_INFINITY;

  constructor(private readonly channel: Channel) {}

  /** Makes a unary call. @throws as {@link Channel.call} */
  call(path: string, request: Uint8Array, timeoutMs: number, author?: string): Promise<UnaryResponse> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      const call = { id, path, request: request as Buffer, timeoutMs: Math.ceil(timeoutMs), author };
      const pending = { call, deadlineMs: performance.now() + timeoutMs, resolve, reject };
      this.#pending.set(id, pending);
      this.#unsent.push(pending);
      this.#armTimer(pending.deadlineMs);
      if (this.#unsent.length >= FLUSH_AT_CALLS) void this.#send(timeoutMs);
      else if (!this.#isFlushScheduled) {
        this.#isFlushScheduled = true;
        setImmediate(() => {
          this.#isFlushScheduled = false;
          void this.#send(timeoutMs);
        });
      }
    });
  }

  async #send(timeoutMs: number): Promise<void> {
    // The call that waits for the connection also sends those that arrive in the meantime.
    if (this.#isSending) return;
    this.#isSending = true;
    try {
      while (this.#unsent.length > 0) {
        const exchange = this.#exchange ?? (await this.#open(timeoutMs));
        let count = 0;
        for (let bytes = 0; count < this.#unsent.length && bytes < BATCH_BYTES; count++) {
          bytes += this.#unsent[count]!.call.request.length;
        }
        const calls = this.#unsent.splice(0, count).map(({ call }) => call);
        await exchange.send(CallBatch.encode({ calls }).finish());
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#isSending = false;
    }
  }

  async #open(timeoutMs: number): Promise<Exchange> {
    const exchange = await this.channel.exchange(EXCHANGE, timeoutMs);
    this.#exchange = exchange;
    void this.#receive(exchange);
    return exchange;
  }

  async #receive(exchange: Exchange): Promise<void> {
    let reason: unknown = new CallFailure(Status.UNAVAILABLE, "connection dropped");
    try {
      for await (const message of exchange.messages) {
        for (const { id, code, details, response, trailers } of ResultBatch.decode(message).results) {
          const pending = this.#pending.get(id);
          // The call has timed out already.
          if (!pending) continue;
          this.#pending.delete(id);
          if (code === Status.OK) pending.resolve({ message: response, trailers });
          else pending.reject(new CallFailure(code, details, undefined, refusalIn(trailers)));
        }
        if (this.#pending.size === 0) this.#armTimer(performance.now() + IDLE_MS);
      }
    } catch (error) {
      reason = error;
    }
    if (this.#exchange !== exchange) return;
    this.#exchange = undefined;
    this.#fail(reason);
  }

  /** Fails all calls. */
  #fail(error: unknown): void {
    const calls = [...this.#pending.values()];
    this.#pending.clear();
    this.#unsent = [];
    for (const { reject } of calls) reject(error);
  }

  /** Sets the timer for the next timeout. All calls share one, because hardly any call times out. */
  #armTimer(timeMs: number): void {
    if (timeMs >= this.#timerMs) return;
    clearTimeout(this.#timer);
    this.#timerMs = timeMs;
    this.#timer = setTimeout(() => this.#onTimer(), Math.max(1, timeMs - performance.now()));
  }

  #onTimer(): void {
    this.#timerMs = Number.POSITIVE_INFINITY;
    if (this.#pending.size === 0) {
      const idle = this.#exchange;
      this.#exchange = undefined;
      idle?.close();
      return;
    }
    const nowMs = performance.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [id, { deadlineMs, reject }] of this.#pending) {
      if (deadlineMs > nowMs) {
        nextMs = Math.min(nextMs, deadlineMs);
        continue;
      }
      this.#pending.delete(id);
      reject(new CallFailure(Status.DEADLINE_EXCEEDED, "timed out waiting for a response"));
    }
    this.#armTimer(nextMs);
  }
}
