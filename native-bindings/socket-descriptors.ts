/**
 * System calls for the sockets of Node.js, which has no API for them: duplicating a descriptor for another thread, and finding the user at the other
 * end of a unix socket.
 */
import koffi from "koffi";
import { SystemCallError } from "./system-call-error.js";

const libc = koffi.load("libc.so.6");
const c = {
  fcntl: libc.func("int fcntl(int fd, int command, ...)"),
  getsockopt: libc.func("int getsockopt(int fd, int level, int name, void *value, void *length)"),
};

/** Numbers of include/uapi/linux/fcntl.h and include/uapi/asm-generic/socket.h. */
const F_DUPFD_CLOEXEC = 1030;
const SOL_SOCKET = 1;
const SO_PEERCRED = 17;

/** Duplicates a socket's descriptor. The new one has to be closed separately. @throws SystemCallError */
export function duplicateDescriptor(fd: number): number {
  const copy = c.fcntl(fd, F_DUPFD_CLOEXEC, "int", 0) as number;
  if (copy < 0) throw new SystemCallError("fcntl", `${fd}, F_DUPFD_CLOEXEC`, koffi.errno());
  return copy;
}

/** Returns the user who has opened the connection of a unix socket; see unix(7). @throws SystemCallError */
export function peerUser(fd: number): number {
  return peerCredentials(fd).uid;
}

/** Returns also the peer's process, which is 0 when it is outside of this process's PID namespace. @throws SystemCallError */
export function peerCredentials(fd: number): { readonly pid: number; readonly uid: number } {
  // struct ucred has the process, the user and the group.
  const credentials = Buffer.alloc(12);
  const length = Buffer.alloc(4);
  length.writeUInt32LE(credentials.length);
  if ((c.getsockopt(fd, SOL_SOCKET, SO_PEERCRED, credentials, length) as number) < 0) {
    throw new SystemCallError("getsockopt", `${fd}, SO_PEERCRED`, koffi.errno());
  }
  return { pid: credentials.readInt32LE(0), uid: credentials.readUInt32LE(4) };
}
