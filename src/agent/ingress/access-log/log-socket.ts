/**
 * The UDP socket on the loopback of the ingress sandbox to which HAProxy reports requests. HAProxy never waits for it: the kernel holds the datagrams,
 * and counts those for which it has no room. It is read in batches by a timer, so that a request wakes no process.
 */
import {
  close,
  getsockoptInt,
  recv,
  SO_RCVBUFFORCE,
  SOL_SOCKET,
  setsockoptInt,
} from "../../../../native-bindings/libc.js";
import { inNamespace, type Namespace } from "../../../../netns/index.js";
import { boundDescriptor } from "../../../../netns/sockets.js";
import { MAX_DATAGRAM_BYTES } from "../haproxy/log-rules.js";

/** IANA reserves it, so no service is likely to publish it in this sandbox. */
export const LOG_PORT = 1023;
/** The kernel doubles it, and then holds about 25,000 lines. It takes the memory only while they wait. */
const BUFFER_BYTES = 16 * 1024 * 1024;
/** SO_MEMINFO gives an array, in which SK_MEMINFO_DROPS has this place. */
const SO_MEMINFO = 55;
const DROPS_INDEX = 8;

export class LogSocket {
  readonly #buffer = Buffer.allocUnsafeSlow(MAX_DATAGRAM_BYTES + 1);

  constructor(readonly fd: number) {}

  /** @throws SystemCallError */
  static open(namespace: Namespace | number): LogSocket {
    const fd = inNamespace(namespace, () => boundDescriptor("udp", { address: "127.0.0.1", port: LOG_PORT }));
    try {
      setsockoptInt(fd, SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_BYTES);
    } catch (error) {
      // In a user namespace the usual size has to do.
      if ((error as NodeJS.ErrnoException).code === "EPERM") return new LogSocket(fd);
      close(fd);
      throw error;
    }
    return new LogSocket(fd);
  }

  /** How many datagrams the kernel has dropped since the socket was opened. */
  get drops(): number {
    return getsockoptInt(this.fd, SOL_SOCKET, SO_MEMINFO, DROPS_INDEX) >>> 0;
  }

  /** Passes on the datagrams that wait, in a buffer that the next one overwrites. @returns their number, which is at most the limit */
  read(limit: number, take: (datagram: Buffer, length: number) => void): number {
    for (let count = 0; count < limit; count++) {
      const length = recv(this.fd, this.#buffer, 0);
      if (length === undefined) return count;
      take(this.#buffer, length);
    }
    return limit;
  }

  close(): void {
    close(this.fd);
  }
}
