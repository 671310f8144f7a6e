/** Connects handlers to grpc-js, with promises for unary calls, a small object for streams, and one place for errors. */

import type { PeerCertificate } from "node:tls";
import {
  type handleBidiStreamingCall,
  type handleClientStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  type Metadata,
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServerWritableStream,
  status,
} from "@grpc/grpc-js";
import type { Author } from "../api/generated/tswarm/v1/history.js";
import type { Log } from "../log/log.js";
import { stackOf } from "../log/stack-trace.js";
import { type CertificateSubject, subjectOf } from "./peer-certificate.js";
import { type FailureStatus, failureStatus, StatusError } from "./status-error.js";

/** What a handler may know of the call besides the request. */
export interface CallContext {
  /** The path of the method, such as "/docker.swarmkit.v1.Control/GetNode". */
  readonly path: string;
  readonly metadata: Metadata;
  /** The address of the peer, such as "10.0.0.1:53210", or the socket's path for a unix socket. */
  readonly peer: string;
  /** The subject of the peer's certificate, when it showed one and that was verified. */
  readonly certificate?: CertificateSubject;
  /** Set for a call that came over a unix socket from a user that may open it, or that counts as such. */
  readonly isLocal?: true;
  /** The name of the client certificate, for a call that counts as local and came over the network. */
  readonly clientName?: string;
  /** For whom this process makes the call to itself. No call over a connection has it. */
  readonly author?: Author | undefined;
}

/** The parts of a grpc-js call from which its context is made. */
export interface CallContextSource {
  getPath(): string;
  readonly metadata: Metadata;
  getPeer(): string;
  getAuthContext(): { readonly sslPeerCertificate?: PeerCertificate };
}

/** The context of each call, from its admission to its handler. By then the connection's own data may no longer be available. */
const admitted = new WeakMap<Metadata, CallContext>();

/** Called with errors that no handler meant to send. */
export type DefectLog = Log;

export function unary<Request, Response>(
  handler: (request: Request, context: CallContext) => Response | Promise<Response>,
  log: DefectLog,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    const context = contextOf(call);
    // The call is inside a promise, so that a handler that throws at once is answered too.
    new Promise<Response>((resolve) => resolve(handler(call.request, context))).then(
      (response) => callback(null, response),
      (error: unknown) => callback(statusOf(error, context.path, log)),
    );
  };
}

/** The server's side of a stream. Nothing is sent after {@link end} or after the client has disconnected. */
export class ResponseStream<Response> {
  readonly context: CallContext;
  readonly #call: ServerWritableStream<unknown, Response>;
  readonly #log: DefectLog;
  readonly #closeListeners: (() => void)[] = [];
  #open = true;
  #blocked = false;

  constructor(call: ServerWritableStream<unknown, Response>, log: DefectLog) {
    this.#call = call;
    this.#log = log;
    this.context = contextOf(call);
    call.on("cancelled", () => this.#close());
    // A write that crosses the client's reset fails; the stream is over either way.
    call.on("error", () => this.#close());
  }

  get open(): boolean {
    return this.#open;
  }

  /** True while the client takes less than is written. Callers then hold back until {@link onDrain}. */
  get blocked(): boolean {
    return this.#blocked;
  }

  send(message: Response): void {
    if (!this.#open) return;
    if (!this.#call.write(message)) this.#blocked = true;
  }

  onDrain(listener: () => void): void {
    this.#call.on("drain", () => {
      this.#blocked = false;
      if (this.#open) listener();
    });
  }

  /** Calls `listener` once, when either side has ended the stream. */
  onClose(listener: () => void): void {
    if (this.#open) this.#closeListeners.push(listener);
    else listener();
  }

  /** Ends the stream successfully, or with an error. */
  end(error?: unknown): void {
    if (!this.#open) return;
    this.#close();
    if (error === undefined) this.#call.end();
    else this.#call.emit("error", statusOf(error, this.context.path, this.#log));
  }

  #close(): void {
    if (!this.#open) return;
    this.#open = false;
    for (const listener of this.#closeListeners.splice(0)) listener();
  }
}

export function serverStream<Request, Response>(
  handler: (request: Request, stream: ResponseStream<Response>) => void | Promise<void>,
  log: DefectLog,
): handleServerStreamingCall<Request, Response> {
  return (call) => {
    const stream = new ResponseStream<Response>(call, log);
    run(() => handler(call.request, stream), stream);
  };
}

/** Receives the client's messages in a bidirectional stream. */
export interface RequestListener<Request> {
  received(message: Request): void;
  /** Called when the client will send no more messages. */
  ended(): void;
}

export function bidirectional<Request, Response>(
  handler: (stream: ResponseStream<Response>) => RequestListener<Request>,
  log: DefectLog,
): handleBidiStreamingCall<Request, Response> {
  return (call: ServerDuplexStream<Request, Response>) => {
    const stream = new ResponseStream<Response>(call as unknown as ServerWritableStream<unknown, Response>, log);
    run(() => {
      const listener = handler(stream);
      call.on("data", (message: Request) => run(() => listener.received(message), stream));
      call.on("end", () => run(() => listener.ended(), stream));
    }, stream);
  };
}

/**
 * Adapts a handler of a client-streaming method to grpc-js.
 * @param handler gets the requests as fast as it takes them; the iteration throws when the client disconnects before it has ended its stream.
 * Requests that are unread when the handler has answered are discarded.
 */
export function clientStream<Request, Response>(
  handler: (requests: AsyncIterable<Request>, context: CallContext) => Response | Promise<Response>,
  log: DefectLog,
): handleClientStreamingCall<Request, Response> {
  return (call, callback) => {
    const context = contextOf(call);
    new Promise<Response>((resolve) => resolve(handler(requestsOf(call), context))).then(
      (response) => callback(null, response),
      (error: unknown) => callback(statusOf(error, context.path, log)),
    );
  };
}

async function* requestsOf<Request>(call: ServerReadableStream<Request, unknown>): AsyncGenerator<Request> {
  try {
    // The end of the requests is not the end of the call.
    yield* call.iterator({ destroyOnReturn: false }) as AsyncIterable<Request>;
  } catch (error) {
    if (!call.cancelled) throw error;
  }
  // A client that goes away is no defect, so it gets a status instead of a stack trace in the log.
  if (await wasReset(call)) throw new StatusError(status.CANCELLED, "the client disconnected");
}

/**
 * Whether the client has reset a stream whose requests have ended. HTTP/2 streams of Node end in the same way when the client resets them,
 * and say so only afterwards.
 */
export async function wasReset(call: { readonly cancelled: boolean }): Promise<boolean> {
  await new Promise((resolve) => setImmediate(resolve));
  return call.cancelled;
}

function run<Response>(action: () => void | Promise<void>, stream: ResponseStream<Response>): void {
  new Promise<void>((resolve) => resolve(action())).catch((error: unknown) => stream.end(error));
}

export function contextOf(call: CallContextSource): CallContext {
  const known = admitted.get(call.metadata);
  if (known) return known;
  const context = { path: call.getPath(), metadata: call.metadata, peer: call.getPeer() };
  const { sslPeerCertificate } = call.getAuthContext();
  return sslPeerCertificate ? { ...context, certificate: subjectOf(sslPeerCertificate) } : context;
}

/** Keeps the context for the call that has its metadata. */
export function rememberCallContext(context: CallContext): void {
  admitted.set(context.metadata, context);
}

export function statusOf(error: unknown, path: string, log: DefectLog): FailureStatus {
  if (error instanceof StatusError) {
    const { code, message } = error;
    const hidden = " (only the caller is told the reason, which may quote a token or a password)";
    log.debug?.(`RPC ${path} failed: ${status[code]}${code === status.INVALID_ARGUMENT ? hidden : `: ${message}`}`);
    return failureStatus(error);
  }
  const text = error instanceof Error ? error.message : String(error);
  log(`${path}: ${stackOf(error)}`, "warning");
  return { code: status.INTERNAL, details: `internal error: ${text}` };
}
