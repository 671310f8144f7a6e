/**
 * Sends a TCP segment far outside of the window, like a duplicate that a router has delayed. The other end answers with an
 * acknowledgement (RFC 9293, 3.10.7.4). A packet filter on the path that does not recognize the segment's connection leaves its
 * addresses untranslated, and then the host between the two ends answers with a reset.
 */
import type { Socket } from "node:net";
import { ipToBytes } from "../native-bindings/address-text.js";
import {
  AF_INET,
  close,
  encodeSocketAddress,
  getsockoptInt,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
  sendto,
  setsockoptInt,
  socket,
} from "../native-bindings/libc.js";
import { checksum } from "./echo.js";
import { inNamespace, type Namespace } from "./namespace.js";

const IPPROTO_TCP = 6;
/** Options of tcp(7) that give access to a connection's sequence numbers; from include/uapi/linux/tcp.h. */
const TCP_REPAIR = 19;
const TCP_REPAIR_QUEUE = 20;
const TCP_QUEUE_SEQ = 21;
const TCP_RECV_QUEUE = 1;
const TCP_SEND_QUEUE = 2;
/** Turns the repair mode off without sending a window probe to the other end. */
const TCP_REPAIR_OFF_NO_WP = -1;

/** Distance from the next sequence number, larger than any window that a receiver offers at the beginning. */
const DISTANCE = 50_000_000;
const DATA = Buffer.from("late");
/** Size of a TCP header without options, and its ACK flag (RFC 9293). */
const HEADER_BYTES = 20;
const ACK = 0x10;
/** The advertised window. Any value will do, because the receiver discards a segment that is out of its window. */
const WINDOW = 500;

/**
 * Sends the segment on an established connection.
 * @param fd descriptor of the connection, which must be established over IPv4
 * @throws SystemCallError where the kernel does not allow it
 */
export function sendLateSegment(namespace: Namespace | number, fd: number, connection: Socket): void {
  const { localAddress = "", localPort = 0, remoteAddress = "", remotePort = 0 } = connection;
  const { sent, received } = sequenceNumbers(fd);
  const ends = { source: ipToBytes(localAddress), destination: ipToBytes(remoteAddress) };
  const segment = encodeSegment(ends, [localPort, remotePort], (sent + DISTANCE) >>> 0, received);
  const raw = inNamespace(namespace, () => socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_TCP));
  try {
    sendto(raw, segment, segment.length, 0, encodeSocketAddress(ends.destination, 0));
  } finally {
    close(raw);
  }
}

function sequenceNumbers(fd: number): { readonly sent: number; readonly received: number } {
  setsockoptInt(fd, IPPROTO_TCP, TCP_REPAIR, 1);
  try {
    const next = (queue: number) => {
      setsockoptInt(fd, IPPROTO_TCP, TCP_REPAIR_QUEUE, queue);
      return getsockoptInt(fd, IPPROTO_TCP, TCP_QUEUE_SEQ) >>> 0;
    };
    return { sent: next(TCP_SEND_QUEUE), received: next(TCP_RECV_QUEUE) };
  } finally {
    setsockoptInt(fd, IPPROTO_TCP, TCP_REPAIR, TCP_REPAIR_OFF_NO_WP);
  }
}

/**
 * Encodes a segment:
 * `source port u16 | destination port u16 | sequence u32 | acknowledgement u32 | length, flags u16 | window u16 | checksum u16 | urgent u16`
 */
function encodeSegment(
  { source, destination }: { readonly source: Uint8Array; readonly destination: Uint8Array },
  [from, to]: readonly [number, number],
  sequence: number,
  acknowledged: number,
): Buffer {
  const segment = Buffer.alloc(HEADER_BYTES + DATA.length);
  segment.writeUInt16BE(from, 0);
  segment.writeUInt16BE(to, 2);
  segment.writeUInt32BE(sequence, 4);
  segment.writeUInt32BE(acknowledged, 8);
  segment.writeUInt16BE(((HEADER_BYTES / 4) << 12) | ACK, 12);
  segment.writeUInt16BE(WINDOW, 14);
  DATA.copy(segment, HEADER_BYTES);
  const pseudoHeader = Buffer.from([...source, ...destination, 0, IPPROTO_TCP, 0, segment.length]);
  segment.writeUInt16BE(checksum(Buffer.concat([pseudoHeader, segment])), 16);
  return segment;
}
