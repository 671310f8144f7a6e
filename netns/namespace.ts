/** Manages named network namespaces. They are bind mounts in /run/netns, so that ip(8) sees them and they outlive the process. */
import { closeSync, openSync, readdirSync, rmSync, statfsSync, statSync } from "node:fs";
import { MNT_DETACH, MS_BIND, mount, UMOUNT_NOFOLLOW, umount2 } from "../native-bindings/libc.js";
import { RouteSocket } from "../native-bindings/route/index.js";
import { setLink } from "../native-bindings/route/link-operations.js";
import { SystemCallError } from "../native-bindings/system-call-error.js";
import { inNetworkNamespace, inNewNetworkNamespace } from "../native-bindings/thread-namespace.js";
import { shareNamespaceFolder } from "./mount-point.js";

export const NAMESPACE_FOLDER = "/run/netns";
/** The file system type that statfs reports for a mounted namespace: NSFS_MAGIC of include/uapi/linux/magic.h. */
const NSFS_MAGIC = 0x6e736673;
const ENOENT = 2;
const EEXIST = 17;

/** An operation on a namespace failed; the error says which one, on which namespace, and why. */
export class NamespaceError extends Error {
  override readonly name = "NamespaceError";

  constructor(
    readonly operation: string,
    readonly namespace: string,
    /** Symbolic errno, such as `EEXIST`. */
    readonly code: string,
    options: ErrorOptions,
  ) {
    super(`${operation} network namespace ${namespace}: ${(options.cause as Error).message}`, options);
  }
}

/** An open network namespace, which exists at least as long as the handle is open. */
export class Namespace implements Disposable {
  #open = true;

  constructor(
    readonly name: string,
    /** Descriptor of the namespace, which stays open until {@link close}. */
    readonly fd: number,
  ) {}

  get path(): string {
    return namespacePath(this.name);
  }

  close(): void {
    if (!this.#open) return;
    this.#open = false;
    closeSync(this.fd);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

export function namespacePath(name: string): string {
  if (!/^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(name))
    throw new RangeError(`"${name}" is not a valid network namespace name`);
  return `${NAMESPACE_FOLDER}/${name}`;
}

/**
 * Creates a namespace with `lo` up. If an interrupted creation left a file under the name, it is reused.
 * @throws NamespaceError EEXIST when the namespace exists already; after a failure nothing is left behind
 */
export function createNamespace(name: string): Namespace {
  const path = namespacePath(name);
  return attempt("create", name, () => {
    shareNamespaceFolder(NAMESPACE_FOLDER);
    if (isMounted(path)) throw new SystemCallError("mount", path, EEXIST);
    closeSync(openSync(path, "a", 0o444));
    try {
      inNewNetworkNamespace(() => {
        using socket = RouteSocket.open();
        socket.execute(setLink({ name: "lo" }, { up: true }));
        mount("/proc/thread-self/ns/net", path, null, MS_BIND);
      });
      return new Namespace(name, openSync(path, "r"));
    } catch (error) {
      removeNamespace(name);
      throw error;
    }
  });
}

/**
 * Gives a name to a namespace that another program has mounted at `source`, as `ip netns attach` does.
 * @throws NamespaceError ENOENT when no namespace is mounted there, EEXIST when the name is in use
 */
export function nameNamespace(name: string, source: string): void {
  const path = namespacePath(name);
  attempt("name", name, () => {
    shareNamespaceFolder(NAMESPACE_FOLDER);
    if (isMounted(path)) throw new SystemCallError("mount", path, EEXIST);
    if (!isMounted(source)) throw new SystemCallError("mount", source, ENOENT);
    closeSync(openSync(path, "a", 0o444));
    mount(source, path, null, MS_BIND);
  });
}

/** Returns the inode number that identifies the namespace mounted at a path; undefined when none is mounted there. */
export function namespaceInode(path: string): number | undefined {
  return isMounted(path) ? statSync(path, { throwIfNoEntry: false })?.ino : undefined;
}

/**
 * Opens a namespace.
 * @throws NamespaceError ENOENT when there is none with that name
 */
export function openNamespace(name: string): Namespace {
  const path = namespacePath(name);
  return attempt("open", name, () => {
    if (!isMounted(path)) throw new SystemCallError("open", path, ENOENT);
    return new Namespace(name, openSync(path, "r"));
  });
}

/**
 * Opens the namespace, and creates it first where it does not exist.
 * @throws NamespaceError
 */
export function ensureNamespace(name: string): Namespace {
  return namespaceExists(name) ? openNamespace(name) : createNamespace(name);
}

/** Whether a namespace is mounted under the name. A plain file that an interrupted creation left does not count. */
export function namespaceExists(name: string): boolean {
  return isMounted(namespacePath(name));
}

/**
 * Lists the names in /run/netns that begin with `prefix`, in sorted order. Names of half-created namespaces are included, since
 * they have to be removed.
 */
export function listNamespaces(prefix = ""): string[] {
  try {
    return readdirSync(NAMESPACE_FOLDER)
      .filter((name) => name.startsWith(prefix))
      .sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

/**
 * Removes the name of a namespace. The kernel deletes the namespace itself when its last process, socket and handle are closed.
 * @returns false when there was nothing with that name
 * @throws NamespaceError
 */
export function removeNamespace(name: string): boolean {
  const path = namespacePath(name);
  return attempt("remove", name, () => {
    let existed = false;
    // Several namespaces may be mounted on one name; each pass removes one mount.
    while (isMounted(path)) {
      umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
      existed = true;
    }
    try {
      rmSync(path);
      existed = true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
    return existed;
  });
}

/**
 * Runs synchronous `work` in the namespace.
 * @throws TypeError when `work` returns a promise
 */
export function inNamespace<T>(namespace: Namespace | number, work: () => T): T {
  return inNetworkNamespace(typeof namespace === "number" ? namespace : namespace.fd, work);
}

function isMounted(path: string): boolean {
  try {
    return statfsSync(path).type === NSFS_MAGIC;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

function attempt<T>(operation: string, name: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new NamespaceError(operation, name, (error as NodeJS.ErrnoException).code ?? "", { cause: error });
  }
}
