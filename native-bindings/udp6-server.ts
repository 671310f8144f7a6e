/**
 * Serves a UDP socket of IPv6 so that each answer leaves from the address that its client has called (IPV6_PKTINFO of
 * RFC 3542). Node.js leaves that choice to the routes, and so would need a socket for each address of the host.
 */
import koffi from "koffi";
import { bytesToIp } from "./address-text.js";
import { close, SOL_IPV6, setsockoptInt } from "./libc.js";
import { CONTROL_HEADER_BYTES, recvmsg, sendmsg } from "./socket-messages.js";

/** Of include/uapi/linux/in6.h. */
const IPV6_RECVPKTINFO = 49;
/** The size of struct sockaddr_in6, and the place of its address. */
const PEER_BYTES = 28;
const PEER_ADDRESS_AT = 8;
/** The places of the fields of struct in6_pktinfo in its control message. */
const LOCAL_AT = CONTROL_HEADER_BYTES;
const INTERFACE_AT = LOCAL_AT + 16;
/** After this many datagrams of one socket, the others have their turn. */
const BURST = 32;

const data = Buffer.allocUnsafeSlow(65_536);
const ends = Buffer.alloc(PEER_BYTES + INTERFACE_AT + 4);
const peer = ends.subarray(0, PEER_BYTES);
const control = ends.subarray(PEER_BYTES);

/** A client's address and port, with the address that it has called. It holds bytes, and serves as a key. */
export type UdpPath = string;

export function clientAddress(path: UdpPath): string {
  return bytesToIp(Buffer.from(path, "latin1").subarray(PEER_ADDRESS_AT, PEER_ADDRESS_AT + 16));
}

export class Udp6Server {
  readonly #fd: number;
  #poll: ReturnType<typeof koffi.node.poll> | undefined;

  /** @param fd a bound socket that does not block. Only {@link close} closes it, and the end of the thread does not. */
  constructor(fd: number, onDatagram: (datagram: Buffer, path: UdpPath) => void) {
    this.#fd = fd;
    setsockoptInt(fd, SOL_IPV6, IPV6_RECVPKTINFO, 1);
    // Node.js does not run promises after a callback of koffi, or handle its exceptions.
    this.#poll = koffi.node.poll(fd, () => setImmediate(() => this.#receive(onDatagram)));
  }

  /** A datagram that the kernel refuses is lost: the buffer is full, the address has gone, or the client's port is 0. */
  answer(datagram: Buffer, path: UdpPath): void {
    ends.write(path, "latin1");
    if (this.#poll) sendmsg(this.#fd, datagram, control, 0, peer);
  }

  close(): void {
    if (!this.#poll) return;
    this.#poll.close();
    this.#poll = undefined;
    close(this.#fd);
  }

  #receive(onDatagram: (datagram: Buffer, path: UdpPath) => void): void {
    for (let count = 0; count < BURST && this.#poll; count++) {
      const length = recvmsg(this.#fd, data, control, 0, peer);
      if (length < 0) return;
      // A group is no source. The routes choose the interface, unless the address is valid on one link only.
      if (control[LOCAL_AT] === 0xff) control.fill(0, LOCAL_AT);
      else if ((control.readUInt16BE(LOCAL_AT) & 0xffc0) !== 0xfe80) control.fill(0, INTERFACE_AT);
      onDatagram(Buffer.from(data.subarray(0, length)), ends.toString("latin1"));
    }
  }
}
