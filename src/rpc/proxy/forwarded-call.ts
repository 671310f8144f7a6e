/** Forwards one call from the caller to another server, and the answer back. */
import {
  type ClientDuplexStream,
  type Metadata,
  type ServerDuplexStream,
  type ServiceError,
  type StatusObject,
  status,
} from "@grpc/grpc-js";
import { noteStreamed } from "../heap-headroom.js";
import { wasReset } from "../server-call.js";
import { withoutHopByHopKeys } from "./forwarded-metadata.js";
import type { Method } from "./raw-service.js";

interface FinalStatus {
  readonly code: status;
  readonly details: string;
  readonly metadata?: Metadata;
  /** Whether there was no connection: the other server has not seen the call, which may be retried. */
  readonly isUnsent?: boolean;
}

/** Whether a call that was answered with this error never reached the other server. */
export function wasUnsent(error: object | null): boolean {
  return error !== null && (error as Partial<FinalStatus>).isUnsent === true;
}

/** The messages of grpc-js itself when a connection broke, as opposed to what a server answers. */
const CONNECTION_LOST = /^Connection dropped$|^Write error|^Write failed|ECONNRESET|ETIMEDOUT|EPIPE|socket hang up/;
/** The message of grpc-js for a stream that the other side reset without a status, as a server does that is shut down by force. */
const RESET = "Call cancelled";
const NOT_CONNECTED = /^No connection established|^Name resolution failed/;

/**
 * A call that is being forwarded. Each side is read only as fast as the other takes it. To the other server every call is a bidirectional
 * stream: on the wire there is no difference.
 */
export class ForwardedCall {
  readonly #method: Method;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #upstream: ClientDuplexStream<Buffer, Buffer>;
  readonly #answer: ((...result: unknown[]) => void) | undefined;
  readonly #finished: () => void;
  #response: Buffer | undefined;
  #status: StatusObject | undefined;
  /** Whether all responses have been read. */
  #ended = false;
  #answered = false;
  #isFinished = false;

  /**
   * Pairs an incoming call with its upstream call.
   * @param answer the callback of a call with a single response
   * @param finished called once, when the call is over
   */
  constructor(
    method: Method,
    call: ServerDuplexStream<Buffer, Buffer>,
    upstream: ClientDuplexStream<Buffer, Buffer>,
    answer: ((...result: unknown[]) => void) | undefined,
    finished: () => void,
  ) {
    this.#method = method;
    this.#call = call;
    this.#upstream = upstream;
    this.#answer = answer;
    this.#finished = finished;
  }

  get isStream(): boolean {
    return this.#method.requestStream || this.#method.responseStream;
  }

  start(): void {
    this.#passRequests();
    this.#passResponses();
    // This event also comes after the end of every call.
    this.#call.on("cancelled", () => {
      if (this.#finish()) this.#upstream.cancel();
    });
  }

  /** Ends the call on both sides; the caller gets this status. */
  abandon(finalStatus: FinalStatus): void {
    if (!this.#finish()) return;
    this.#upstream.cancel();
    this.#sendStatus(finalStatus);
  }

  #passRequests(): void {
    const call = this.#call;
    const upstream = this.#upstream;
    if (!this.#method.requestStream) {
      upstream.end((call as unknown as { readonly request: Buffer }).request);
      return;
    }
    call.on("data", (message: Buffer) => {
      noteStreamed(message.length);
      if (this.#isFinished || upstream.write(message)) return;
      call.pause();
      upstream.once("drain", () => call.resume());
    });
    call.on("end", () => void this.#endRequests());
    // The stream itself fails when a write crosses the caller's reset.
    call.on("error", () => {
      if (this.#finish()) upstream.cancel();
    });
  }

  async #endRequests(): Promise<void> {
    // The other server must not take a stream that was aborted for a complete one.
    if (!(await wasReset(this.#call)) && !this.#isFinished) this.#upstream.end();
  }

  #passResponses(): void {
    const call = this.#call;
    const upstream = this.#upstream;
    upstream.on("metadata", (metadata: Metadata) => {
      this.#answered = true;
      if (!this.#isFinished) call.sendMetadata(withoutHopByHopKeys(metadata));
    });
    upstream.on("data", (message: Buffer) => {
      if (this.#isFinished) return;
      if (this.#answer) {
        this.#response = message;
        return;
      }
      noteStreamed(message.length);
      if (call.write(message)) return;
      upstream.pause();
      call.once("drain", () => upstream.resume());
    });
    // The status that follows says the same as this error.
    upstream.on("error", (_error: ServiceError) => this.#settle());
    upstream.on("end", () => {
      this.#ended = true;
      this.#settle();
    });
    upstream.on("status", (result: StatusObject) => {
      this.#status = result;
      this.#settle();
    });
  }

  /** The caller gets the status after the last response. */
  #settle(): void {
    if (!this.#status || !this.#ended || !this.#finish()) return;
    const { code, details, metadata } = this.#status;
    const trailers = withoutHopByHopKeys(metadata);
    if (code !== status.OK) this.#sendStatus(this.#translated({ code, details, metadata: trailers }));
    else if (!this.#answer) this.#call.end(trailers);
    else if (this.#response) this.#answer(null, this.#response, trailers);
    else
      this.#sendStatus({
        code: status.INTERNAL,
        details: `${this.#method.path.slice(1)} returned no response`,
      });
  }

  /**
   * Replaces the errors of a broken connection: the caller has to learn which manager was unreachable, not how this one's sockets failed.
   */
  #translated(finalStatus: FinalStatus): FinalStatus {
    const hasAnswered = this.#answered || this.#status?.metadata.get("content-type").length !== 0;
    const isUnavailable = finalStatus.code === status.UNAVAILABLE;
    const broke =
      (isUnavailable && CONNECTION_LOST.test(finalStatus.details)) ||
      (finalStatus.code === status.CANCELLED && finalStatus.details === RESET);
    if (broke || (isUnavailable && !hasAnswered)) {
      const reason = broke ? "the connection was lost" : "it is unreachable";
      const details = `the request was forwarded to the leader, but ${reason}`;
      return { code: status.UNAVAILABLE, details, isUnsent: NOT_CONNECTED.test(finalStatus.details) };
    }
    return finalStatus;
  }

  #sendStatus(finalStatus: FinalStatus): void {
    if (this.#answer) this.#answer(finalStatus);
    else this.#call.emit("error", finalStatus);
  }

  /** Marks the call as finished. @returns false when the call was already over */
  #finish(): boolean {
    if (this.#isFinished) return false;
    this.#isFinished = true;
    this.#finished();
    return true;
  }
}
