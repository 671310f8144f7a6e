/** Reads the packets of all links of a network namespace; see packet(7). */
import koffi from "koffi";
import { assemble, bpf, LINK_TYPE, PACKET_TYPE, type Program } from "./classic-bpf.js";
import {
  bind,
  getsockoptInt,
  MSG_TRUNC,
  SO_RCVBUF,
  SO_RCVBUFFORCE,
  SOCK_CLOEXEC,
  SOCK_DGRAM,
  SOCK_NONBLOCK,
  SOL_SOCKET,
  setsockoptInt,
  socket,
} from "./libc.js";
import { CONTROL_HEADER_BYTES, recvmsg } from "./socket-messages.js";
import { SystemCallError } from "./system-call-error.js";

const libc = koffi.load("libc.so.6");
const sockFprog = koffi.pointer(koffi.struct({ count: "unsigned short", instructions: "void *" }));
const c = {
  setFilter: libc.func("setsockopt", "int", ["int", "int", "int", sockFprog, "unsigned int"]),
  close: libc.func("int close(int fd)"),
};

/** Numbers of sys/socket.h, linux/if_packet.h, linux/if_ether.h and linux/if_arp.h. */
const AF_PACKET = 17;
const SO_ATTACH_FILTER = 26;
const SO_TIMESTAMP = 29;
const SOL_PACKET = 263;
const PACKET_STATISTICS = 6;
const ETH_P_ALL = 3;
const ARPHRD_LOOPBACK = 772;
export const ETH_P_IP = 0x0800;
export const ETH_P_IPV6 = 0x86dd;
export const PACKET_HOST = 0;
const PACKET_OUTGOING = 4;
/** The sizes of struct sockaddr_ll and of struct sock_fprog. */
const ADDRESS_BYTES = 20;
const FPROG_BYTES = 2 * koffi.sizeof("void *");

/** A batch ends at either limit, which is about a millisecond of work. */
const BATCH_PACKETS = 128;
const BATCH_BYTES = 256 << 10;

/** Loopback shows each packet as it leaves and again as it arrives. */
const ONCE_ON_LOOPBACK: Program = [
  bpf.load(4, LINK_TYPE),
  bpf.ifEqual(ARPHRD_LOOPBACK, undefined, "not an echo"),
  bpf.load(4, PACKET_TYPE),
  bpf.ifEqual(PACKET_OUTGOING, undefined, "not an echo"),
  bpf.drop,
  "not an echo",
];

export interface Packet {
  /** When the kernel saw it, in microseconds since 1970. */
  readonly timeUs: number;
  /** {@link PACKET_OUTGOING}, or for whom it arrived, such as {@link PACKET_HOST}. On loopback, it always arrives. */
  readonly packetType: number;
  readonly linkIndex: number;
  /** ARPHRD_* of the link. */
  readonly linkType: number;
  /** The sender's address on the link. */
  readonly linkAddress: Buffer;
  /** The EtherType, such as {@link ETH_P_IP}. */
  readonly protocol: number;
  /** The length from the network header on, before the packet was cut. */
  readonly length: number;
  /** The packet from its network header on. */
  readonly bytes: Buffer;
}

export interface PacketSocketOptions {
  /** Its offsets count from the network header. */
  readonly filter: Program;
  /** Longer packets are cut. */
  readonly snapshotBytes: number;
  /** The kernel queues twice as much, counting its own overhead, and drops what does not fit. */
  readonly bufferBytes: number;
}

export class PacketSocket implements AsyncDisposable {
  readonly #fd: number;
  readonly #data: Buffer;
  readonly #address = Buffer.alloc(ADDRESS_BYTES);
  /** A control message with a struct timeval. */
  readonly #control = Buffer.alloc(CONTROL_HEADER_BYTES + 16);
  #dropped = 0;
  #wake: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  /**
   * Opens the socket in the network namespace of the calling thread, so call it within `inNamespace`.
   * @throws SystemCallError
   */
  static open({ filter, snapshotBytes, bufferBytes }: PacketSocketOptions): PacketSocket {
    // With protocol 0 it receives nothing before it is bound, so no packet gets past the filter.
    const fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    try {
      attachFilter(fd, filter);
      setsockoptInt(fd, SOL_SOCKET, SO_TIMESTAMP, 1);
      setBuffer(fd, bufferBytes);
      const everyLink = Buffer.alloc(ADDRESS_BYTES);
      everyLink.writeUInt16LE(AF_PACKET, 0);
      everyLink.writeUInt16BE(ETH_P_ALL, 2);
      bind(fd, everyLink);
      return new PacketSocket(fd, snapshotBytes);
    } catch (error) {
      void closeInPool(fd);
      throw error;
    }
  }

  private constructor(fd: number, snapshotBytes: number) {
    this.#fd = fd;
    this.#data = Buffer.allocUnsafeSlow(snapshotBytes);
  }

  /**
   * Waits for packets, and always lets the event loop take a turn first. Only one call may wait at a time.
   * @returns the next batch. After `signal` has aborted, it waits no longer, and an empty batch means that nothing is
   *   queued. A closed socket returns an empty batch too.
   * @throws SystemCallError
   */
  async read(signal?: AbortSignal): Promise<Packet[]> {
    await new Promise(setImmediate);
    for (;;) {
      const batch = this.#receive();
      if (batch.length > 0 || this.#closed || signal?.aborted) return batch;
      await this.#readable(signal);
    }
  }

  /** Lets no more packets in, so that the queue can be read to its end. @throws SystemCallError */
  stop(): void {
    if (!this.#closed) attachFilter(this.#fd, [bpf.drop]);
  }

  /** Returns how many packets have passed the filter and found the queue full, since the socket was opened. */
  dropped(): number {
    // Reading struct tpacket_stats resets it.
    if (!this.#closed) this.#dropped += getsockoptInt(this.#fd, SOL_PACKET, PACKET_STATISTICS, 1) >>> 0;
    return this.#dropped;
  }

  close(): Promise<void> {
    this.dropped();
    this.#wake?.();
    this.#closed ??= closeInPool(this.#fd);
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #readable(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        if (this.#wake !== wake) return;
        this.#wake = undefined;
        poll.close();
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      // Node.js does not run promises after a callback of koffi.
      const poll = koffi.node.poll(this.#fd, () => setImmediate(wake));
      this.#wake = wake;
      signal?.addEventListener("abort", wake);
    });
  }

  #receive(): Packet[] {
    const batch: Packet[] = [];
    const address = this.#address;
    const control = this.#control;
    for (let size = 0; !this.#closed && batch.length < BATCH_PACKETS && size < BATCH_BYTES;) {
      const length = recvmsg(this.#fd, this.#data, control, MSG_TRUNC, address);
      if (length < 0) {
        if (koffi.errno() === koffi.os.errno.EAGAIN) break;
        throw new SystemCallError("recvmsg", `${this.#fd}`, koffi.errno());
      }
      const bytes = Buffer.from(this.#data.subarray(0, length));
      size += bytes.length;
      batch.push({
        timeUs: control.readUInt32LE(CONTROL_HEADER_BYTES) * 1e6 + control.readUInt32LE(CONTROL_HEADER_BYTES + 8),
        protocol: address.readUInt16BE(2),
        linkIndex: address.readInt32LE(4),
        linkType: address.readUInt16LE(8),
        packetType: address.readUInt8(10),
        linkAddress: Buffer.from(address.subarray(12, 12 + address.readUInt8(11))),
        length,
        bytes,
      });
    }
    return batch;
  }
}

function attachFilter(fd: number, filter: Program): void {
  const instructions = assemble([...ONCE_ON_LOOPBACK, ...filter]);
  const count = instructions.length / 8;
  if ((c.setFilter(fd, SOL_SOCKET, SO_ATTACH_FILTER, { count, instructions }, FPROG_BYTES) as number) < 0)
    throw new SystemCallError("setsockopt", `${fd}, SO_ATTACH_FILTER, ${count} instructions`, koffi.errno());
}

/** Only the root of the host may exceed net.core.rmem_max; that of a user namespace may not. */
function setBuffer(fd: number, bytes: number): void {
  try {
    setsockoptInt(fd, SOL_SOCKET, SO_RCVBUFFORCE, bytes);
  } catch (error) {
    if ((error as SystemCallError).code !== "EPERM") throw error;
    setsockoptInt(fd, SOL_SOCKET, SO_RCVBUF, bytes);
  }
}

/** Closing a packet socket waits for a grace period of RCU, for tens of milliseconds, so another thread does it. */
function closeInPool(fd: number): Promise<void> {
  return new Promise((resolve) => c.close.async(fd, () => resolve()));
}
