/** Passes descriptors between processes over unix stream sockets (SCM_RIGHTS in unix(7)). Node does that only between a parent and its child. */
import koffi from "koffi";
import { bind, close, listen, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_STREAM, SOL_SOCKET, socket } from "./libc.js";
import { controlMessage, CONTROL_HEADER_BYTES as HEADER_BYTES, recvmsg, sendmsg } from "./socket-messages.js";
import { SystemCallError } from "./system-call-error.js";
import { AF_UNIX, encodeUnixAddress } from "./unix-datagram.js";

const libc = koffi.load("libc.so.6");
const c = {
  connect: libc.func("int connect(int fd, const void *address, unsigned int length)"),
  accept4: libc.func("int accept4(int fd, void *address, void *length, int flags)"),
};

/** Numbers of sys/socket.h. */
const SCM_RIGHTS = 1;
const MSG_NOSIGNAL = 0x4000;
const MSG_CMSG_CLOEXEC = 0x40000000;
const INT_BYTES = 4;
const BACKLOG = 8;

export interface ReceivedMessage {
  /** Empty when the other side has closed the connection. */
  readonly data: Buffer;
  /** The caller has to close them. */
  readonly descriptors: readonly number[];
}

/** Listens at a path that does not exist yet. @throws SystemCallError */
export function listenUnix(path: string): number {
  return unixSocket(0, (fd) => {
    bind(fd, encodeUnixAddress(path));
    listen(fd, BACKLOG);
  });
}

/** Waits for a connection, which blocks the thread. So do all calls on the result. @throws SystemCallError */
export function acceptUnix(listener: number): number {
  return result("accept4", listener, () => c.accept4(listener, null, null, SOCK_CLOEXEC));
}

/** Opens a connection on which no call blocks. @throws SystemCallError ENOENT or ECONNREFUSED when nobody listens */
export function connectUnix(path: string): number {
  const address = encodeUnixAddress(path);
  return unixSocket(SOCK_NONBLOCK, (fd) => result("connect", path, () => c.connect(fd, address, address.length)));
}

/** Sends a few bytes with copies of descriptors. @throws SystemCallError */
export function sendMessage(fd: number, data: Buffer, descriptors: readonly number[]): void {
  const control = controlMessage(SOL_SOCKET, SCM_RIGHTS, descriptors.length * INT_BYTES);
  for (const [index, one] of descriptors.entries()) control.writeInt32LE(one, HEADER_BYTES + index * INT_BYTES);
  result("sendmsg", fd, () => sendmsg(fd, data, control, MSG_NOSIGNAL));
}

/** Receives a message. The kernel closes descriptors beyond the limit. @throws SystemCallError, EAGAIN when a call would block */
export function receiveMessage(fd: number, bytes: number, maxDescriptors: number): ReceivedMessage {
  const data = Buffer.alloc(bytes);
  const control = Buffer.alloc(HEADER_BYTES + maxDescriptors * INT_BYTES);
  const received = result("recvmsg", fd, () => recvmsg(fd, data, control, MSG_CMSG_CLOEXEC));
  const descriptors: number[] = [];
  for (let at = HEADER_BYTES; at < control.readUInt32LE(); at += INT_BYTES) descriptors.push(control.readInt32LE(at));
  return { data: data.subarray(0, received), descriptors };
}

function unixSocket(flags: number, prepare: (fd: number) => void): number {
  const fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
  try {
    prepare(fd);
    return fd;
  } catch (error) {
    close(fd);
    throw error;
  }
}

/** Makes a call, and repeats it when a signal has interrupted it. */
function result(name: string, about: string | number, call: () => number): number {
  for (;;) {
    const value = call();
    if (value >= 0) return value;
    const errno = koffi.errno();
    if (errno !== koffi.os.errno.EINTR) throw new SystemCallError(name, String(about), errno);
  }
}
