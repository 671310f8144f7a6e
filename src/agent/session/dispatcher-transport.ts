/** The dispatcher's calls as the session needs them, and their implementation over gRPC. */
import {
  type CallOptions,
  type Channel,
  type ClientReadableStream,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import {
  type AssignmentsMessage,
  DispatcherClient,
  type SessionMessage,
} from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { StatusBatch } from "./status-queue.js";

export class DispatcherError extends Error {
  override readonly name = "DispatcherError";
  constructor(
    message: string,
    /** Whether the dispatcher does not know the session any more. */
    readonly sessionInvalid: boolean,
    /** Whether the dispatcher understood the request and refused it, so that the same request would be refused again. */
    readonly refused: boolean,
    /** Whether the manager did not answer at all: it is down, cut off, or hangs. */
    readonly silent = false,
  ) {
    super(message);
  }
}

export interface StreamHandlers<T> {
  readonly message: (message: T) => void;
  /** Called once when the stream ends, but never after {@link DispatcherStream.cancel}. */
  readonly end: (error: DispatcherError) => void;
}

export interface SessionHandlers extends StreamHandlers<SessionMessage> {
  /** Called with the cluster's choice of a load balancer. SwarmKit's managers send none. */
  readonly loadBalancer?: ((choice: string) => void) | undefined;
  /** Called with the cluster's level before each message. Docker's managers tell none. */
  readonly level?: ((level: number) => void) | undefined;
}

export interface DispatcherStream {
  cancel(): void;
}

/** The connection to one manager's dispatcher. Every failure is a {@link DispatcherError}. */
export interface DispatcherTransport {
  session(sessionId: string, description: NodeDescription, handlers: SessionHandlers): DispatcherStream;
  assignments(sessionId: string, handlers: StreamHandlers<AssignmentsMessage>): DispatcherStream;
  /** Sends a heartbeat. @returns the period until the next one */
  heartbeat(sessionId: string, timeoutMs: number): Promise<{ readonly periodMs: number }>;
  /** Sends the statuses of tasks. @returns those that the dispatcher refused while it accepted the others */
  updateTaskStatus(sessionId: string, updates: StatusBatch, timeoutMs: number): Promise<readonly RefusedStatus[]>;
  /** Cancels what is in flight and releases the connection. @param failure why, when the session did not go well */
  close(failure?: SessionFailure): void;
}

export interface RefusedStatus {
  readonly taskId: string;
  /** The reason, in words that are shown to people. */
  readonly reason: string;
}

/** How a session with one manager went wrong. */
export interface SessionFailure {
  readonly silent: boolean;
}

const NONE_REFUSED: readonly RefusedStatus[] = [];
/** The largest value of a 32-bit channel option, which in effect lifts the limit: one message carries all tasks, secrets and configs of the node. */
const MAX_MESSAGE_BYTES = 2 ** 31 - 1;
const REFUSALS = new Set([
  status.PERMISSION_DENIED,
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.FAILED_PRECONDITION,
]);
const SESSION_INVALID = /session invalid|node not registered/i;
/**
 * Refusals that another manager, or the same one a moment later, may not repeat, because they come from a missing leader or a locked manager.
 */
const LEADERLESS = /leader|quorum|locked/i;
/** The words that grpc-js uses for a connection that could not be made, or that broke. */
const NOT_CONNECTED = /no connection established|connection dropped|name resolution failed/i;

/** Options of the channel that {@link dispatcherClientOn} is given: the first assignments message holds all tasks of the node. */
export const DISPATCHER_CHANNEL_OPTIONS = { "grpc.max_receive_message_length": MAX_MESSAGE_BYTES } as const;

/**
 * Creates a dispatcher client on a channel that exists already.
 * @param channel stays open when the client is closed: it belongs to the caller
 */
export function dispatcherClientOn(channel: Channel): DispatcherClient {
  return new DispatcherClient(channel.getTarget(), credentials.createInsecure(), { channelOverride: channel });
}

/**
 * SwarmKit's server closes a connection after four pings between which it has sent nothing, and the agent pings every 5 s. The answers to heartbeats
 * prevent that, so they are sent at least this often, whatever period the cluster has.
 */
const MAX_PERIOD_MS = 10_000;

function heartbeatPeriodMs({ seconds = 0, nanos = 0 } = {}): number {
  return Math.min(seconds * 1000 + nanos / 1e6, MAX_PERIOD_MS);
}

/**
 * Implements the transport with SwarmKit's gRPC calls.
 * @param close what closing the transport does to the connection
 */
export function grpcDispatcher(
  client: DispatcherClient,
  close: (failure?: SessionFailure) => void,
): DispatcherTransport {
  const metadata = new Metadata();
  const options = (timeoutMs: number): Partial<CallOptions> => ({ deadline: Date.now() + timeoutMs });
  return {
    session: (sessionId, description, handlers) =>
      follow(client.session({ sessionId, description }, metadata), handlers),
    assignments: (sessionId, handlers) => follow(client.assignments({ sessionId }, metadata), handlers),
    heartbeat: (sessionId, timeoutMs) =>
      new Promise((resolve, reject) => {
        client.heartbeat({ sessionId }, metadata, options(timeoutMs), (error, answer) => {
          if (error) reject(dispatcherError("heartbeat", error));
          else resolve({ periodMs: heartbeatPeriodMs(answer.period) });
        });
      }),
    updateTaskStatus: (sessionId, updates, timeoutMs) =>
      new Promise((resolve, reject) => {
        client.updateTaskStatus({ sessionId, updates }, metadata, options(timeoutMs), (error) => {
          if (error) reject(dispatcherError("status update", error));
          else resolve(NONE_REFUSED);
        });
      }),
    close,
  };
}

function follow<T>(stream: ClientReadableStream<T>, handlers: StreamHandlers<T>): DispatcherStream {
  let hasEnded = false;
  const end = (error: DispatcherError) => {
    if (hasEnded) return;
    hasEnded = true;
    handlers.end(error);
  };
  stream.on("data", (message: T) => {
    if (!hasEnded) handlers.message(message);
  });
  stream.on("error", (error: ServiceError) => end(dispatcherError("stream", error)));
  stream.on("end", () => end(new DispatcherError("the dispatcher closed the stream", false, false)));
  return {
    cancel() {
      hasEnded = true;
      stream.cancel();
    },
  };
}

export function dispatcherError(what: string, error: ServiceError): DispatcherError {
  const details = error.details || error.message;
  const sessionInvalid = SESSION_INVALID.test(details);
  return new DispatcherError(
    `${what}: ${status[error.code] ?? error.code}: ${details}`,
    sessionInvalid,
    !sessionInvalid && REFUSALS.has(error.code) && !LEADERLESS.test(details),
    error.code === status.DEADLINE_EXCEEDED || (error.code === status.UNAVAILABLE && NOT_CONNECTED.test(details)),
  );
}
