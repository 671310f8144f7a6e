/** Opens the listening sockets of the Engine API as plain file descriptors, which stay open when the thread that accepts connections is replaced. */
import {
  chmodSync,
  closeSync,
  existsSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  type Stats,
  utimesSync,
} from "node:fs";
import { createServer, type ListenOptions } from "node:net";
import { dirname } from "node:path";
import { duplicateDescriptor } from "../../../native-bindings/socket-descriptors.js";
import { formatHostPort } from "../addresses/choose.js";
import { isServed } from "../local-api/local-server.js";
import { descriptorOf, type Listener } from "./protocol.js";

/** Creates the socket with mode 0600, so that nobody else connects before its group is set. */
const PRIVATE_UMASK = 0o177;
/** The mode of a socket that a group may use; connecting needs write permission. */
const GROUP_MODE = 0o660;
const PRIVATE_FOLDER_MODE = 0o700;

export interface ListeningSocket extends Listener {
  close(): void;
}

/** Says whether a socket's file stays when it is closed. A container can then start while no daemon runs, and gets the next daemon's socket. */
export type IsKept = () => boolean;

/**
 * Opens a listening unix socket, and replaces a stale one at its path.
 * @param gid the group that may open the socket; undefined for the owner alone
 * @throws Error with a message of one line
 */
export async function listenUnix(
  path: string,
  gid: number | undefined,
  isKept: IsKept = () => false,
): Promise<ListeningSocket> {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  return listenAt("unix", path, isKept, (socket) => {
    if (gid === undefined) return;
    lchownSync(socket, process.getuid!(), gid);
    chmodSync(socket, GROUP_MODE);
  });
}

/** Opens a socket for tasks, with the owner, mode and modification time of the one that it replaces. @throws Error with a message of one line */
export async function listenForTasks(
  kind: "task" | "reading task",
  path: string,
  isKept: IsKept,
): Promise<ListeningSocket> {
  const folder = dirname(path);
  mkdirSync(folder, { recursive: true, mode: PRIVATE_FOLDER_MODE });
  const found = lstatSync(folder);
  if (!found.isDirectory() || found.uid !== process.getuid!()) {
    throw new Error(
      `cannot create the socket ${path}; the path ${folder} is not a directory owned by this user; remove ${folder}`,
    );
  }
  chmodSync(folder, PRIVATE_FOLDER_MODE);
  const listening = await listenAt(kind, path, isKept, (socket) => {
    const before = lstatSync(path, { throwIfNoEntry: false });
    if (!before?.isSocket()) return;
    lchownSync(socket, before.uid, before.gid);
    chmodSync(socket, before.mode & 0o777);
    utimesSync(socket, before.mtimeMs / 1000, before.mtimeMs / 1000);
  });
  const close = () => {
    listening.close();
    if (existsSync(folder) && readdirSync(folder).length === 0) rmdirSync(folder);
  };
  return { ...listening, close };
}

/** Removes what an earlier daemon or the host's start has left at the path of a socket that is no longer served. */
export async function removeUnserved(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found && (isPlaceholder(found) || (found.isSocket() && !(await isServed(path))))) rmSync(path);
}

async function listenAt(
  kind: Listener["kind"],
  path: string,
  isKept: IsKept,
  setRights: (socket: string) => void,
): Promise<ListeningSocket> {
  await checkReplaceable(path);
  // libuv unlinks a socket's path when it closes the socket, although another thread serves it by then. So the socket is bound under a temporary name
  // and renamed, which also means that the path is never missing.
  const temporary = `${path}.new`;
  rmSync(temporary, { force: true });
  const open = () => {
    setRights(temporary);
    // The engine creates a folder for `docker run --volume` when the source is missing.
    if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) rmdirSync(path);
    renameSync(temporary, path);
  };
  const fd = await listen({ path: temporary }, open).catch((error: Error) => {
    throw new Error(`cannot listen on the socket ${path}: ${error.message}`);
  });
  const close = () => {
    closeSync(fd);
    if (!isKept()) rmSync(path, { force: true });
  };
  return { kind, fd, close };
}

async function checkReplaceable(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (!found || isPlaceholder(found) || (found.isDirectory() && readdirSync(path).length === 0)) return;
  if (!found.isSocket())
    throw new Error(
      `cannot create the socket ${path}: a file exists at that path; the file is not a socket, so tswarmd does not replace it; move the file away, or choose another path`,
    );
  if (await isServed(path))
    throw new Error(
      `cannot listen on the socket ${path}: in use by another tswarmd; stop that tswarmd first, or choose another path`,
    );
}

/** The package puts an empty file in the socket's place when the host starts. */
function isPlaceholder(file: Stats): boolean {
  return file.isFile() && file.size === 0;
}

/** Opens a listening TCP socket. @throws Error with a message of one line */
export async function listenTcp(host: string, port: number): Promise<ListeningSocket> {
  const fd = await listen({ host, port }, () => {});
  return { kind: "tcp", fd, close: () => closeSync(fd) };
}

/** Opens the TCP socket that a flag asks for. @param what names the server @throws Error that names the flag */
export async function listenForFlag(
  { host, port }: { readonly host: string; readonly port: number },
  what: string,
  flag: string,
): Promise<ListeningSocket> {
  try {
    return await listenTcp(host, port);
  } catch (error) {
    const reason = REASONS[(error as NodeJS.ErrnoException).code ?? ""] ?? (error as Error).message;
    throw new Error(`cannot serve ${what} at ${formatHostPort(host, port)}: ${reason}; check ${flag}`);
  }
}

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "not an address of this host",
};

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
