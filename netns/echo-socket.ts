/** A raw ICMP socket for many echo requests, each of which carries a number that its reply returns. */
import { randomInt } from "node:crypto";
import { ipToBytes } from "../native-bindings/address-text.js";
import {
  AF_INET,
  AF_INET6,
  close,
  encodeSocketAddress,
  MSG_DONTWAIT,
  MSG_TRUNC,
  recv,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
  sendto,
  setsockoptInt,
  socket,
} from "../native-bindings/libc.js";
import { encodeEcho, ICMP_HEADER_BYTES, IP_HEADER_BYTES, IPPROTO_ICMP, payloadOf } from "./echo.js";
import { inNamespace, openNamespace } from "./namespace.js";

/** The option of raw(7) whose bits name the ICMP types that a socket does not receive. An echo reply is type 0. */
const SOL_RAW = 255;
const ICMP_FILTER = 1;
const ALL_BUT_ECHO_REPLIES = ~1;
/** ICMPv6 (RFC 4443). Its raw sockets compute the checksum themselves, and receive no IP header. */
const IPPROTO_ICMPV6 = 58;
const ECHO_REQUEST_6 = 128;
const ECHO_REPLY_6 = 129;
const IPV6_HEADER_BYTES = 40;
const TOKEN_BYTES = 6;
/** The kernel's default size of a receive buffer. */
const BUFFER_BYTES = 208 * 1024;
/** About what the kernel charges to the buffer for a packet, besides its length. */
const PACKET_OVERHEAD_BYTES = 1024;

export interface EchoReplies {
  readonly tokens: readonly number[];
  /** Whether replies may have been lost, because the socket also receives those to every other program in its namespace. */
  readonly isOverrun: boolean;
}

const packet = Buffer.alloc(128);

export class EchoSocket {
  readonly #fd: number;
  /** All requests have one id, so that they make one tracked connection for each address. */
  readonly #id: number;
  readonly #isIpv6: boolean;
  #sequence = 0;

  /**
   * Opens a socket, which keeps the namespace alive until it is closed; without a name, in the thread's own.
   * @param id with that of an earlier socket, it receives the replies to that one's requests
   * @throws NamespaceError, SystemCallError
   */
  constructor(namespaceName?: string, family: 4 | 6 = 4, id: number = randomInt(0x10000)) {
    this.#id = id;
    this.#isIpv6 = family === 6;
    const [domain, protocol] = this.#isIpv6 ? [AF_INET6, IPPROTO_ICMPV6] : [AF_INET, IPPROTO_ICMP];
    using namespace = namespaceName === undefined ? undefined : openNamespace(namespaceName);
    const open = () => socket(domain, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
    this.#fd = namespace ? inNamespace(namespace, open) : open();
    try {
      if (!this.#isIpv6) setsockoptInt(this.#fd, SOL_RAW, ICMP_FILTER, ALL_BUT_ECHO_REPLIES);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Sends a request. @param token a number of {@link TOKEN_BYTES} bytes @param packetBytes pads the IP packet to this length @throws SystemCallError */
  send(address: string, token: number, packetBytes = 0): void {
    const data = Buffer.alloc(TOKEN_BYTES);
    data.writeUIntBE(token, 0, TOKEN_BYTES);
    this.#sequence = (this.#sequence + 1) & 0xffff;
    const length = Math.max(
      ICMP_HEADER_BYTES + TOKEN_BYTES,
      packetBytes - (this.#isIpv6 ? IPV6_HEADER_BYTES : IP_HEADER_BYTES),
    );
    const request = encodeEcho(this.#id, this.#sequence, length, data);
    if (this.#isIpv6) request.writeUInt8(ECHO_REQUEST_6, 0);
    sendto(this.#fd, request, request.length, 0, encodeSocketAddress(ipToBytes(address), 0));
  }

  /** Returns the replies that have arrived, without waiting. @throws SystemCallError */
  read(): EchoReplies {
    const tokens: number[] = [];
    for (let chargedBytes = 0; chargedBytes < BUFFER_BYTES / 2;) {
      const length = recv(this.#fd, packet, MSG_DONTWAIT | MSG_TRUNC);
      if (length === undefined) return { tokens, isOverrun: false };
      chargedBytes += length + PACKET_OVERHEAD_BYTES;
      const received = packet.subarray(0, length);
      if (this.#isIpv6 && received[0] !== ECHO_REPLY_6) continue;
      const reply = this.#isIpv6 ? received : payloadOf(received);
      if (reply && reply.length >= ICMP_HEADER_BYTES + TOKEN_BYTES && reply.readUInt16BE(4) === this.#id) {
        tokens.push(reply.readUIntBE(ICMP_HEADER_BYTES, TOKEN_BYTES));
      }
    }
    return { tokens, isOverrun: true };
  }

  close(): void {
    close(this.#fd);
  }
}
