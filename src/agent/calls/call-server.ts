/** Answers the calls that managers announce to this node, each on a stream that the node opens to the manager for it. */

import { type Client, Metadata, status } from "@grpc/grpc-js";
import { NODE_CALLS } from "../../api/access-services.js";
import type { NodeCall } from "../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../log/log.js";
import { noteStreamed } from "../../rpc/heap-headroom.js";
import { statusOf } from "../../rpc/server-call.js";
import { resourceExhausted, unimplemented } from "../../rpc/status-error.js";
import type { CallHandler } from "./call-handler.js";
import { type AnswerStream, CallInputs } from "./call-input.js";

/** A connection to the manager that announced the call, held for as long as the call lasts. */
export interface CallConnection {
  readonly client: Client;
  release(): void;
}

/** The limit on concurrent calls: twice the 64 that a leader forwards to one node, because two leaders may announce calls during an election. */
const MAX_CALLS = 128;

export class CallServer {
  readonly #handlers: ReadonlyMap<string, CallHandler>;
  readonly #log: Log;
  readonly #running = new Map<AnswerStream, Promise<void>>();
  #isStopped = false;

  constructor(handlers: readonly CallHandler[], log: Log) {
    this.#handlers = new Map(handlers.map((handler) => [handler.path, handler]));
    this.#log = log;
  }

  /** Accepts a call. @param connect connects to the manager that announced the call */
  take(call: NodeCall, connect: (isBulk: boolean) => CallConnection): void {
    if (this.#isStopped) return;
    const { client, release } = connect(this.#handlers.get(call.method)?.isBulk ?? false);
    const { path, requestSerialize, responseDeserialize } = NODE_CALLS.answer;
    const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, new Metadata());
    const done = this.#serve(call, stream).finally(() => {
      this.#running.delete(stream);
      release();
    });
    this.#running.set(stream, done);
  }

  /** Cancels all calls. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stream of this.#running.keys()) stream.cancel();
    await Promise.all(this.#running.values());
  }

  async #serve({ id, method }: NodeCall, stream: AnswerStream): Promise<void> {
    const cancellation = new AbortController();
    const ended = new Promise<void>((resolve) => {
      const end = () => {
        cancellation.abort();
        resolve();
      };
      stream.on("error", end);
      stream.on("status", end);
    });
    const requests = new CallInputs(stream);
    stream.write({ part: { $case: "callId", value: id } });
    try {
      const { signal } = cancellation;
      await this.#handlerOf(method).serve({
        requests,
        send: (message) => send(stream, signal, message),
        over: signal,
      });
      stream.write({ part: { $case: "status", value: { code: status.OK, text: "" } } });
    } catch (error) {
      if (!cancellation.signal.aborted) {
        const { code, details, refusal } = statusOf(error, method, this.#log);
        stream.write({ part: { $case: "status", value: { code, text: details, refusal } } });
      }
    }
    stream.end();
    requests.drop();
    await ended;
  }

  /** Returns the handler of a method. @throws StatusError */
  #handlerOf(method: string): CallHandler {
    if (this.#running.size >= MAX_CALLS)
      throw resourceExhausted(`too many concurrent requests to this node (limit: ${MAX_CALLS})`);
    const handler = this.#handlers.get(method);
    if (handler) return handler;
    throw unimplemented(`the node's tswarm does not support ${method.slice(1)}; upgrade the node`);
  }
}

/** Sends a message. Resolves when more can be sent, or when the call is over. */
async function send(stream: AnswerStream, cancellation: AbortSignal, message: Buffer): Promise<void> {
  noteStreamed(message.length);
  if (cancellation.aborted || stream.write({ part: { $case: "message", value: message } })) return;
  await new Promise<void>((resolve) => {
    const resume = () => {
      stream.off("drain", resume);
      cancellation.removeEventListener("abort", resume);
      resolve();
    };
    stream.on("drain", resume);
    cancellation.addEventListener("abort", resume);
  });
}
