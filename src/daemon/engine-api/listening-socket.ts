/** Opens the listening sockets of the Engine API as plain file descriptors, which stay open when the thread that accepts connections is replaced. */
import { chmodSync, closeSync, lchownSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { createServer, type ListenOptions } from "node:net";
import { dirname } from "node:path";
import { duplicateDescriptor } from "../../../native-bindings/socket-descriptors.js";
import { removeStale } from "../local-server.js";
import { descriptorOf } from "./protocol.js";

/** Creates the socket with mode 0600, so that nobody else connects before its group is set. */
const PRIVATE_UMASK = 0o177;
/** The mode of a socket that a group may use; connecting needs write permission. */
const GROUP_MODE = 0o660;

export interface ListeningSocket {
  readonly kind: "unix" | "tcp";
  readonly fd: number;
  close(): void;
}

/**
 * Opens a listening unix socket, and replaces a stale one at its path.
 * @param gid the group that may open the socket; undefined for the owner alone
 * @throws Error with a message of one line
 */
export async function listenUnix(path: string, gid: number | undefined): Promise<ListeningSocket> {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  await removeStale(path);
  // libuv unlinks a socket's path when it closes the socket, although another thread serves it by then. So the socket is bound under a temporary name
  // and renamed.
  const temporary = `${path}.new`;
  rmSync(temporary, { force: true });
  const open = () => {
    if (gid !== undefined) {
      lchownSync(temporary, process.getuid!(), gid);
      chmodSync(temporary, GROUP_MODE);
    }
    renameSync(temporary, path);
  };
  const fd = await listen({ path: temporary }, open).catch((error: Error) => {
    throw new Error(`cannot listen on the socket ${path}: ${error.message}`);
  });
  const close = () => {
    closeSync(fd);
    rmSync(path, { force: true });
  };
  return { kind: "unix", fd, close };
}

/** Opens a listening TCP socket. @throws Error with a message of one line */
export async function listenTcp(host: string, port: number): Promise<ListeningSocket> {
  const fd = await listen({ host, port }, () => {});
  return { kind: "tcp", fd, close: () => closeSync(fd) };
}

/**
 * Binds a socket, and returns a duplicate of its descriptor that no Node server owns.
 * @param open called when the socket is bound, while it still has its first descriptor
 */
function listen(where: ListenOptions, open: () => void): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.once("listening", () => {
      try {
        const fd = duplicateDescriptor(descriptorOf(server));
        open();
        resolve(fd);
      } catch (error) {
        reject(error);
      } finally {
        server.close();
      }
    });
    // Node binds a unix socket before it returns. Only the owner may connect until the socket has its final mode.
    const umask = process.umask(PRIVATE_UMASK);
    server.listen(where);
    process.umask(umask);
  });
}
