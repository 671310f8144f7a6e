/**
 * What every operation needs of a cluster: something that makes calls, and the errors of those calls. A client opens
 * such a connection to a manager, and the leader has one to itself.
 */
import type { CallRefusal } from "../api/call-refusal.js";
import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { AuthorName } from "../model/history/author.js";
import { ClientError } from "./failure.js";

/** One unary method of a generated service definition. */
export interface UnaryMethod<Request, Response> {
  readonly path: string;
  readonly requestSerialize: (value: Request) => Buffer;
  readonly responseDeserialize: (value: Buffer) => Response;
}

/** The user's login to a node's host. */
export interface NodeLogin {
  /** As `tsctl upgrade` takes it: [USER@]HOST[:PORT]. */
  readonly host: string;
  /** The words before a command that is to run there as root. */
  readonly words: string;
}

/** Makes calls to one program: a manager, or the daemon of this node. */
export interface Connection {
  /** The address as a person would write it. */
  readonly address: string;
  /** Whether several managers were named, so that another one takes over when this one fails. */
  readonly hasOthers?: boolean;
  /** Returns the user's login to a node's host, if it is known. */
  readonly loginOf?: (node: Node) => NodeLogin | undefined;
  /**
   * Makes a unary call.
   * @param timeoutMs overrides the limit of `--timeout`
   * @param author overrides the connection's author
   * @throws RpcError when the server rejects the call, UnreachableError when no server answers
   */
  call<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: Request,
    timeoutMs?: number,
    author?: AuthorName,
  ): Promise<Response>;
  /**
   * Yields the responses of a stream, no faster than they are consumed; the stream ends when the caller stops reading. A stream opens a new
   * connection when the previous one broke.
   * @param signal ends the stream at once, also while the caller waits for a response
   * @throws as call, also during the stream
   */
  stream<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: Request,
    signal?: AbortSignal,
  ): AsyncIterable<Response>;
  /** Opens a stream in both directions. @throws as call, and so do its responses */
  exchange<Request, Response>(method: UnaryMethod<Request, Response>): Promise<Exchange<Request, Response>>;
  /**
   * The time in milliseconds for which the managers had had no leader when the manager last answered, so its answer may be as old as that. 0 when it
   * was up to date.
   */
  readonly staleMs: number;
  /** The version of the cluster's state that the manager's latest answer was from; undefined before the first one. It changes with every write. */
  readonly stateVersion: string | undefined;
  close(): void;
}

/** A bidirectional streaming call. */
export interface Exchange<Request, Response> {
  readonly responses: AsyncIterable<Response>;
  /** Resolves when more can be sent, and also when the stream has ended. */
  send(request: Request): Promise<void>;
  /** Whether more was sent than the server has accepted so far. */
  readonly isBlocked: boolean;
  /** Cancels the stream. */
  close(): void;
}

/** Reports that the server rejected a call; the message is the server's. */
export class RpcError extends ClientError {
  override readonly name = "RpcError";
  constructor(
    message: string,
    readonly code: number,
    readonly refusal?: CallRefusal,
  ) {
    super(message);
  }
}

/** Returns whether a call has failed with this status. */
export function hasStatus(error: unknown, code: number): error is RpcError {
  return error instanceof RpcError && error.code === code;
}

/** Returns the answer of a call; undefined when it fails with this status. */
export function unlessStatus<Response>(code: number, call: Promise<Response>): Promise<Response | undefined> {
  return call.catch((error: unknown) => {
    if (hasStatus(error, code)) return undefined;
    throw error;
  });
}

/** Reports that no server answers at the address. */
export class UnreachableError extends ClientError {
  override readonly name = "UnreachableError";
}

/** Reports that the permissions of the socket deny access. */
export class DeniedError extends UnreachableError {}

/** Reports that a call timed out. */
export class TimeoutError extends UnreachableError {}
