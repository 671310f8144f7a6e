/** Connects to a manager or a daemon by a unix socket, TCP or SSH, and explains why that fails. */

import { resolve as resolvePath } from "node:path";
import { humanDuration } from "../api/time.js";
import { plainConnectionError } from "../log/connection-error.js";
import { type AuthorName, encodeAuthor } from "../model/history/author.js";
import { type Connection, DeniedError, RpcError, TimeoutError, UnreachableError } from "../operations/connection.js";
import type { ClientError } from "../operations/failure.js";
import { Status, statusName } from "../operations/rpc-status.js";
import { localUser } from "./local-user.js";
import { Channel, LEADERLESS_TRAILER, type TlsSettings } from "./rpc/channel.js";
import { CallFailure, ConnectError } from "./rpc/errors.js";
import { formatSocketAddress, type SocketAddress } from "./socket-address.js";
import type { SshSettings } from "./ssh/manager-dialer.js";

const VERSION_TRAILER = "tswarm-version";

/** Explains why no server listens at an address, where another program knows; "now" means that it has waited and a server listens by now. */
export type ExplainUnreachable = () => Promise<ClientError | "now" | undefined>;

export interface ConnectionOptions {
  /** The time limit of calls that have none of their own. */
  readonly timeoutMs: number;
  /** Called when nothing listens at the address, to replace the generic connection error with its cause. */
  readonly whyAway?: ExplainUnreachable;
  readonly tls?: TlsSettings | undefined;
  readonly ssh?: SshSettings | undefined;
  /** What a person can do about a failure, appended to its message. */
  readonly hints?: Hints;
  /** Sends calls that can share one stream, for programs that make many calls at once. */
  readonly batches?: Batches;
  /** Who the history names for changes over a unix socket or SSH; this process's user by default. Over TCP it names the certificate. */
  readonly author?: AuthorName | undefined;
}

/** Makes calls over a channel, several at a time. */
export interface Batches {
  /** Whether calls of this method can share a stream. */
  includes(path: string): boolean;
  over(channel: Channel): Pick<Channel, "call">;
}

/** Advice that is appended to connection errors, in terms of the calling program's flags. */
export interface Hints {
  /** How to set another time limit. */
  readonly timeout: string;
  /** How to name another socket. */
  readonly address: string;
  /** How to get access to a socket. */
  permission(path: string): string;
  /** How to get a client certificate that the manager accepts. */
  readonly certificate?: string;
}

const NO_HINTS: Hints = { timeout: "", address: "", permission: () => "" };

/** The properties of the server that messages about failed calls mention. */
interface Server {
  readonly where: string;
  readonly timeoutMs: number;
  readonly hints: Hints;
}

/**
 * Returns a connection that is opened by the first call. Without TLS settings the server's certificate is not verified: the permissions of its socket
 * decide who may call, and a manager that is reached by TCP rejects callers without a certificate.
 */
export function openConnection(
  address: SocketAddress,
  { timeoutMs: defaultTimeoutMs, whyAway, tls, ssh, hints = NO_HINTS, batches, author }: ConnectionOptions,
): Connection {
  const absolute: SocketAddress = address.kind === "unix" ? { kind: "unix", path: resolvePath(address.path) } : address;
  const channel = new Channel(absolute, tls, { ...ssh, timeoutMs: defaultTimeoutMs });
  const batched = batches?.over(channel);
  const ownAuthor = address.kind === "tcp" ? undefined : encodeAuthor(author ?? localUser());
  const explained = async (error: unknown): Promise<ClientError | "now" | undefined> => {
    // A daemon that holds the socket for swarmctl, while its node has no manager, disconnects other clients.
    const isNotListening =
      error instanceof ConnectError && ["ENOENT", "ECONNREFUSED", "ECONNRESET"].includes(error.code);
    return isNotListening ? whyAway?.() : undefined;
  };
  const failed = async (error: unknown, path: string, timeoutMs: number): Promise<unknown> => {
    const { where } = channel;
    if (error instanceof CallFailure) return rpcError(error, path, { where, timeoutMs, hints });
    if (!(error instanceof ConnectError)) return error;
    const reason = await explained(error);
    return reason === undefined || reason === "now" ? unreachable(error, { where, timeoutMs, hints }) : reason;
  };
  /** Makes a call, and retries it once when the server has started in the meantime: the first attempt sent nothing. */
  const callChannel = async (path: string, request: Buffer, timeoutMs: number, by: string | undefined) => {
    const transport = batched && batches?.includes(path) ? batched : channel;
    try {
      return await transport.call(path, request, timeoutMs, by);
    } catch (error) {
      const reason = await explained(error);
      if (reason === undefined) throw error;
      if (reason !== "now") throw reason;
      return transport.call(path, request, timeoutMs, by);
    }
  };
  let staleMs = 0;
  let stateVersion: string | undefined;
  return {
    get address() {
      return address.kind === "unix" ? formatSocketAddress(address) : channel.where;
    },
    hasOthers: address.kind === "ssh" ? address.hosts.length > 1 : address.kind === "tcp" && !!address.fallbacks,
    get staleMs() {
      return staleMs;
    },
    get stateVersion() {
      return stateVersion;
    },
    async call(method, request, timeoutMs = defaultTimeoutMs, other) {
      const by = other ? encodeAuthor(other) : ownAuthor;
      try {
        const { message, trailers } = await callChannel(method.path, method.requestSerialize(request), timeoutMs, by);
        // Only answers from the cluster's state carry its version.
        if (trailers[VERSION_TRAILER] !== undefined) {
          staleMs = Number(trailers[LEADERLESS_TRAILER] ?? 0);
          stateVersion = String(trailers[VERSION_TRAILER]);
        }
        return method.responseDeserialize(message);
      } catch (error) {
        throw await failed(error, method.path, timeoutMs);
      }
    },
    async *stream(method, request, signal) {
      const { path, requestSerialize, responseDeserialize } = method;
      try {
        for await (const message of channel.stream(path, requestSerialize(request), defaultTimeoutMs, signal)) {
          yield responseDeserialize(message);
        }
      } catch (error) {
        if (isBroken(error)) channel.drop();
        throw await failed(error, path, defaultTimeoutMs);
      }
    },
    async exchange(method) {
      const { path, requestSerialize, responseDeserialize } = method;
      const fail = async (error: unknown) => failed(error, path, defaultTimeoutMs);
      const call = await channel.exchange(path, defaultTimeoutMs, ownAuthor).catch(async (error) => {
        throw await fail(error);
      });
      async function* responses() {
        try {
          for await (const message of call.messages) yield responseDeserialize(message);
        } catch (error) {
          throw await fail(error);
        }
      }
      return {
        responses: responses(),
        send: (request) => call.send(requestSerialize(request)),
        get isBlocked() {
          return call.isBlocked;
        },
        close: () => call.close(),
      };
    },
    close: () => channel.close(),
  };
}

/** Tells whether the connection itself may be broken. */
function isBroken(error: unknown): boolean {
  return error instanceof ConnectError || (error instanceof CallFailure && error.code === Status.UNAVAILABLE);
}

/** The messages of gRPC servers for a call that they do not support. */
const UNKNOWN_CALL = /^unknown (method|service)|does not implement the method/i;
/** SwarmKit's message for a caller without a valid certificate, which Docker's managers send too. */
const NO_CERTIFICATE = /no client certificates in request$/;

function rpcError({ code, details, refusal }: CallFailure, path: string, server: Server): ClientError {
  const { where } = server;
  switch (code) {
    case Status.UNAVAILABLE:
      if (where.startsWith("ssh:") && details.startsWith("connection dropped")) {
        return new RpcError(
          `the connection to ${where} was lost; a change may or may not have been made; check the current state before you try again`,
          code,
        );
      }
      return new RpcError(plainConnectionError(details) || "the cluster is not available", code);
    case Status.UNKNOWN:
      // These are the words of grpc-js for a handler that has thrown.
      if (!/^unknown error$/i.test(details)) break;
      return new RpcError(
        `the request failed in tswarmd at ${where}, which gave no reason; try again; if the request fails again, check the log of that tswarmd`,
        code,
        refusal,
      );
    case Status.DEADLINE_EXCEEDED:
      return timeoutError(server);
    case Status.PERMISSION_DENIED:
      if (!NO_CERTIFICATE.test(details)) break;
      return new RpcError(details + (server.hints.certificate ?? ""), code, refusal);
    case Status.UNIMPLEMENTED:
      // A server may also use this code for a request that it does not support; that has a reason of its own.
      if (details !== "" && !UNKNOWN_CALL.test(details)) return new RpcError(details, code, refusal);
      return new RpcError(
        `tswarmd at ${where} does not support ${path.slice(1)}: ${details}; that tswarmd may be older than this client; to compare the versions, run "tsctl version"`,
        code,
      );
  }
  return new RpcError(plainConnectionError(details) || `${statusName(code)} from tswarmd at ${where}`, code, refusal);
}

function timeoutError({ where, timeoutMs, hints }: Server): TimeoutError {
  const limit = timeoutMs < 1000 ? `${Math.round(timeoutMs)} ms` : humanDuration(timeoutMs);
  return new TimeoutError(`tswarmd at ${where} did not respond within ${limit}${hints.timeout}`);
}

function unreachable({ code, message, stage }: ConnectError, server: Server): UnreachableError {
  const { where, hints } = server;
  if (stage === "tls" && code !== "ETIMEDOUT")
    return new UnreachableError(
      `the server at ${where} is not tswarmd${hints.address}; the TLS handshake failed with: ${message}`,
    );
  switch (code) {
    case "ESSH":
    case "ENOMANAGER":
      return new UnreachableError(message);
    case "ENOENT":
    case "ECONNREFUSED":
      return new UnreachableError(`Cannot connect to the tswarm daemon at ${where}. Is tswarmd running?`);
    case "EACCES":
    case "EPERM":
      return new DeniedError(
        `Cannot connect to the tswarm daemon at ${where}: permission denied${hints.permission(where)}${hints.address}`,
      );
    case "ENOTSOCK":
      return new UnreachableError(
        `Cannot connect to the tswarm daemon at ${where}: this file is not a socket${hints.address}`,
      );
    case "ETIMEDOUT":
      return timeoutError(server);
    default:
      return new UnreachableError(`Cannot connect to the tswarm daemon at ${where}: ${code}${hints.address}`);
  }
}
