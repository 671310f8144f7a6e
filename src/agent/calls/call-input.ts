/** The messages that a caller sends, read one at a time and only as fast as they are consumed. */
import type { ClientDuplexStream } from "@grpc/grpc-js";
import type { CallAnswer, CallInput } from "../../api/generated/tswarm/v1/access.js";
import { noteStreamed } from "../../rpc/heap-headroom.js";

export type AnswerStream = ClientDuplexStream<CallAnswer, CallInput>;

/**
 * The number of messages that are buffered before the stream is paused: enough to keep the handler busy, and few enough for backpressure to reach the caller.
 */
const READ_AHEAD_MESSAGES = 4;

export class CallInputs implements AsyncIterable<Buffer> {
  readonly #stream: AnswerStream;
  readonly #buffered: Buffer[] = [];
  #hasEnded = false;
  #isDropped = false;
  #wake: () => void = () => {};

  constructor(stream: AnswerStream) {
    this.#stream = stream;
    stream.on("data", ({ part }: CallInput) => {
      if (this.#isDropped) return;
      if (part?.$case === "message") this.#buffered.push(part.value);
      if (part?.$case === "end") this.#hasEnded = true;
      if (this.#buffered.length >= READ_AHEAD_MESSAGES) stream.pause();
      this.#wake();
    });
    const end = () => {
      this.#hasEnded = true;
      this.#wake();
    };
    stream.on("end", end);
    stream.on("error", end);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const message = this.#buffered.shift();
      if (message) {
        if (this.#buffered.length < READ_AHEAD_MESSAGES) this.#stream.resume();
        noteStreamed(message.length);
        yield message;
      } else if (this.#hasEnded) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }

  /** Discards what still arrives: otherwise the stream would never end. */
  drop(): void {
    this.#isDropped = true;
    this.#hasEnded = true;
    this.#buffered.length = 0;
    this.#wake();
    this.#stream.resume();
  }
}
