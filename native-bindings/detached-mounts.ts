/** Bind mounts that are made in one mount namespace and attached in another; see open_tree(2) and move_mount(2). They need Linux 5.2. */
import koffi from "koffi";
import { SystemCallError } from "./system-call-error.js";

// glibc has functions for them only from version 2.36 on.
const syscall = koffi.load("libc.so.6").func("long syscall(long number, ...)");

/** Numbers of include/uapi/asm-generic/unistd.h, which x86-64 shares, and of include/uapi/linux/fcntl.h and mount.h. */
const OPEN_TREE = 428;
const MOVE_MOUNT = 429;
const AT_FDCWD = -100;
const OPEN_TREE_CLONE = 1;
const OPEN_TREE_CLOEXEC = 0x80000;
const MOVE_MOUNT_F_EMPTY_PATH = 4;

/** Makes a bind mount of a file that is attached nowhere. @returns a descriptor that the caller has to close @throws SystemCallError */
export function detachedMount(path: string): number {
  const fd = syscall(OPEN_TREE, "long", AT_FDCWD, "str", path, "long", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC) as number;
  if (fd < 0) throw new SystemCallError("open_tree", path, koffi.errno());
  return fd;
}

/** Attaches a detached mount in the mount namespace of the calling thread. A link at the target is not followed. @throws SystemCallError */
export function attachMount(fd: number, target: string): void {
  const args = ["long", fd, "str", "", "long", AT_FDCWD, "str", target, "long", MOVE_MOUNT_F_EMPTY_PATH];
  if ((syscall(MOVE_MOUNT, ...args) as number) < 0) throw new SystemCallError("move_mount", target, koffi.errno());
}
