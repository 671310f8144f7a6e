/** The messages and socket descriptors that the daemon's main thread exchanges with the thread of the Engine API. */
import type { ServerKey } from "../../engine-api/server/client-authenticator.js";
import type { EngineApiOptions } from "../../engine-api/server/engine-api.js";

/** How many connections may wait to be accepted: a thousand clients may come at once, and Node's default is 511. */
export const BACKLOG = 2048;

export interface ApiThreadData extends Omit<EngineApiOptions, "log"> {
  /** The user of the manager's process, which must not get at the engine; undefined when the manager runs as the daemon's own user. */
  readonly managerUid: number | undefined;
  /** The listening sockets, whose descriptors the thread owns from now on. */
  readonly listeners: readonly Listener[];
  /** The key and the certificate of the server at the TCP address; undefined when there is none. */
  readonly tls: ServerKey | undefined;
  /** The thread ends when nobody has been connected for so long. */
  readonly idleMs: number;
  /** Whether the thread sends a debug line for each request. */
  readonly isDebug?: boolean;
}

export interface Listener {
  /** Who connects: users of this host, clients with certificates, or containers that have a socket for tasks. */
  readonly kind: "unix" | "tcp" | "task" | "reading task";
  readonly fd: number;
}

export type ToApiThread =
  /** A connection that was accepted before the thread ran. */
  { readonly kind: "connection"; readonly listener: Listener["kind"]; readonly fd: number } | { readonly kind: "stop" };

export type FromApiThread =
  | { readonly kind: "log" | "info" | "debug"; readonly line: string }
  /** Nobody has used the API for a while: the thread accepts nothing more, and ends. */
  | { readonly kind: "idle" };

/** Returns the file descriptor of a socket, for which Node has no public API. @throws Error when the socket is closed */
export function descriptorOf(socket: object): number {
  const { _handle: handle } = socket as { readonly _handle?: { readonly fd: number } | null };
  if (!handle || handle.fd < 0) throw new Error("the socket is closed");
  return handle.fd;
}
