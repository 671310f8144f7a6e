/** Sends datagrams to unix sockets (unix(7)), because Node supports only stream sockets. */
import { close, MSG_DONTWAIT, SOCK_CLOEXEC, SOCK_DGRAM, sendto, socket } from "./libc.js";

export const AF_UNIX = 1;
/** The longest path: the size of sun_path less the final NUL. */
const MAX_PATH_BYTES = 107;

/**
 * Sends one datagram.
 * @param path path of the socket; "@name" is a name in the abstract namespace
 * @throws SystemCallError, also when the receiver's queue is full; RangeError for a path that is too long
 */
export function sendUnixDatagram(path: string, data: Uint8Array): void {
  const address = encodeUnixAddress(path);
  const fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  try {
    sendto(fd, data, data.length, MSG_DONTWAIT, address);
  } finally {
    close(fd);
  }
}

/** Encodes sockaddr_un: the family, then the path. An abstract name begins with a NUL and ends where the address ends. */
export function encodeUnixAddress(path: string): Buffer {
  const isAbstract = path.startsWith("@");
  const name = Buffer.from(isAbstract ? `\0${path.slice(1)}` : `${path}\0`);
  if (name.length > MAX_PATH_BYTES + 1) throw new RangeError(`${path}: path is too long for a unix socket`);
  const family = Buffer.alloc(2);
  family.writeUInt16LE(AF_UNIX);
  return Buffer.concat([family, name]);
}
