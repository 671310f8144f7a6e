/** This module binds gRPC servers to a unix socket or a TCP address, with errors that say what prevents it. */
import { chmodSync, lstatSync, mkdirSync, unlinkSync } from "node:fs";
import { connect, createServer } from "node:net";
import { dirname } from "node:path";
import type { Server, ServerCredentials } from "@grpc/grpc-js";
import { acceptAnyAuthority } from "../rpc/any-authority.js";
import { bindPrivately } from "../rpc/private-socket.js";
import { ManagerStartError } from "./manager-error.js";

/** Only the owner and the group may connect, because access to the socket gives control of the cluster. */
const SOCKET_MODE = 0o660;

/**
 * Binds a gRPC server to a unix socket, replacing a stale socket file.
 * @throws ManagerStartError when another process listens there, or the socket cannot be created
 */
export async function listenUnix(server: Server, path: string, credentials: ServerCredentials): Promise<void> {
  try {
    mkdirSync(dirname(path), { recursive: true });
    await removeStaleSocket(path);
  } catch (error) {
    if (error instanceof ManagerStartError) throw error;
    throw new ManagerStartError(`cannot create the control socket ${path}: ${(error as Error).message}`);
  }
  try {
    await bindPrivately(server, path, credentials);
    acceptAnyAuthority(server);
    chmodSync(path, SOCKET_MODE);
  } catch (error) {
    const reason = await probe({ path });
    throw new ManagerStartError(`cannot listen on the control socket ${path}: ${reason ?? (error as Error).message}`);
  }
}

/** A TCP server listens on a port by itself. */
interface TcpServer {
  listen(address: string): Promise<number>;
}

/**
 * Binds a server to a TCP address.
 * @param address for example "0.0.0.0:2377"
 * @returns the port
 * @throws ManagerStartError
 */
export async function listenTcp(server: TcpServer, address: string): Promise<number> {
  try {
    return await server.listen(address);
  } catch (error) {
    const colon = address.lastIndexOf(":");
    const host = address.slice(0, colon).replace(/^\[|\]$/g, "");
    const reason = await probe({ host, port: Number(address.slice(colon + 1)) });
    throw new ManagerStartError(`cannot listen for nodes on ${address}: ${reason ?? (error as Error).message}`);
  }
}

/** Finds out why listening failed, by trying it again, because gRPC does not report the reason. @returns undefined when it works */
function probe(
  target: { readonly path: string } | { readonly host: string; readonly port: number },
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => resolve(REASONS[error.code ?? ""] ?? error.message));
    server.listen(target, () => server.close(() => resolve(undefined)));
  });
}

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use (is a manager already running?)",
  EADDRNOTAVAIL: "this host has no such address",
  EACCES: "permission denied",
};

/** Removes a socket on which nobody listens, which is left over from a process that was killed. */
async function removeStaleSocket(path: string): Promise<void> {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (!stat) return;
  if (!stat.isSocket())
    throw new ManagerStartError(
      `cannot create the control socket ${path}: a file exists there that is not a socket; move that file away, and start the manager again`,
    );
  const isServed = await new Promise<boolean>((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
  if (isServed) {
    throw new ManagerStartError(
      `cannot listen on the control socket ${path}: address already in use (is a manager already running?)`,
    );
  }
  unlinkSync(path);
}
