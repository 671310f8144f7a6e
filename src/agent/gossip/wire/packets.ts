/**
 * What a datagram and a stream contain once they are decrypted. Brackets mark what Docker adds, and we only read.
 *
 *     datagram   [12, CRC-32] [9, {Algo, Buf: LZW of the rest}]  one message, or 7, count, a 16-bit length for each, the messages
 *     stream                  [9, {Algo, Buf: LZW of the rest}]  a ping, an ack,
 *                                                                6, {Nodes, UserStateLen, Join}, a map for each member, the user state,
 *                                                                or 8, {UserMsgLen}, the payload
 */
import { crc32 } from "node:zlib";
import { ENCRYPTION_OVERHEAD_BYTES, MAX_STREAM_BYTES } from "./encryption.js";
import { expandLzw } from "./lzw.js";
import { decodeMessage, encodeMessage, type Message, memberFields, type Peer, readPeer, TYPE } from "./messages.js";
import { decodeBytes, encodeRecord, Fields, WireError } from "./record.js";

/** In the order of their numbers on the wire. */
const STATES = ["alive", "suspect", "dead", "left"] as const;
export type MemberState = (typeof STATES)[number];

export interface MemberRecord extends Peer {
  readonly incarnation: number;
  readonly state: MemberState;
}

export interface PushPull {
  readonly kind: "pushPull";
  readonly isJoin: boolean;
  readonly members: readonly MemberRecord[];
  /** The application's part. Docker's NetworkDB lists here which node is on which network. */
  readonly userState: Uint8Array;
}

export type StreamMessage = Message | PushPull;

/** What each message adds to a compound message besides itself. */
export const PART_OVERHEAD_BYTES = 2;
const COMPOUND_HEADER_BYTES = 2;
/** The room for messages and their lengths in a datagram of memberlist's 1,400 bytes. */
export const DATAGRAM_ROOM_BYTES: number = 1400 - ENCRYPTION_OVERHEAD_BYTES - COMPOUND_HEADER_BYTES;
/** The largest payload of a user message that fits into a datagram. */
export const MAX_DATAGRAM_PAYLOAD_BYTES: number = DATAGRAM_ROOM_BYTES - PART_OVERHEAD_BYTES - 1;
export const MAX_PARTS = 255;
const MAX_EXPANDED_DATAGRAM_BYTES = 65_536;
const CHECKSUM_HEADER_BYTES = 5;
/** The type byte and `{Algo: 0, Buf:`. It is compared and not decoded, since only small records are given to the decoder. */
const COMPRESSED_PREFIX = Buffer.from("0982a4416c676f00a3427566", "hex");

/** Joins at most {@link MAX_PARTS} encoded messages. */
export function encodeDatagram(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0]!;
  const lengths = parts.flatMap(({ length }) => [length >> 8, length & 0xff]);
  return Buffer.concat([Uint8Array.of(TYPE.compound, parts.length, ...lengths), ...parts]);
}

/** @throws WireError */
export function decodeDatagram(bytes: Uint8Array): Message[] {
  const content = expanded(checked(bytes), MAX_EXPANDED_DATAGRAM_BYTES);
  if (content[0] !== TYPE.compound) return [decodeMessage(content)];
  const count = content[1] ?? 0;
  const messages: Message[] = [];
  let offset = COMPOUND_HEADER_BYTES + PART_OVERHEAD_BYTES * count;
  for (let index = 0; index < count; index++) {
    const at = COMPOUND_HEADER_BYTES + PART_OVERHEAD_BYTES * index;
    const end = offset + (((content[at] ?? 0) << 8) | (content[at + 1] ?? 0));
    if (end > content.length) throw new WireError("a compound message is cut off");
    messages.push(decodeMessage(content.subarray(offset, end)));
    offset = end;
  }
  return messages;
}

function checked(bytes: Uint8Array): Uint8Array {
  if (bytes[0] !== TYPE.checksum) return bytes;
  const rest = bytes.subarray(CHECKSUM_HEADER_BYTES);
  if (rest.length === 0 || new DataView(bytes.buffer, bytes.byteOffset).getUint32(1) !== crc32(rest))
    throw new WireError("wrong checksum");
  return rest;
}

function expanded(bytes: Uint8Array, maxBytes: number): Uint8Array {
  if (bytes[0] !== TYPE.compressed) return bytes;
  if (!COMPRESSED_PREFIX.equals(bytes.subarray(0, COMPRESSED_PREFIX.length)))
    throw new WireError("unknown compression");
  return expandLzw(decodeBytes(bytes.subarray(COMPRESSED_PREFIX.length)), maxBytes);
}

export function encodeStream(message: StreamMessage): Uint8Array {
  if (message.kind === "user") {
    const { payload } = message;
    return Buffer.concat([Uint8Array.of(TYPE.user), encodeRecord({ UserMsgLen: payload.length }), payload]);
  }
  if (message.kind !== "pushPull") return encodeMessage(message);
  const { isJoin, members, userState } = message;
  return Buffer.concat([
    Uint8Array.of(TYPE.pushPull),
    encodeRecord({ Join: isJoin, Nodes: members.length, UserStateLen: userState.length }),
    ...members.map((one) => encodeRecord({ Name: one.name, State: STATES.indexOf(one.state), ...memberFields(one) })),
    userState,
  ]);
}

/** @throws WireError */
export function decodeStream(bytes: Uint8Array): StreamMessage {
  const content = expanded(bytes, MAX_STREAM_BYTES);
  if (content[0] !== TYPE.user && content[0] !== TYPE.pushPull) return decodeMessage(content);
  const header = new Fields(content, 1);
  let offset = 1 + header.size;
  const rest = (lengthKey: string) => {
    if (header.integer(lengthKey) !== content.length - offset) throw new WireError(`${lengthKey} is wrong`);
    return content.subarray(offset);
  };
  if (content[0] === TYPE.user) return { kind: "user", payload: rest("UserMsgLen") };
  const members: MemberRecord[] = [];
  for (let left = header.integer("Nodes"); left > 0; left--) {
    const fields = new Fields(content, offset);
    offset += fields.size;
    const state = STATES[fields.integer("State", STATES.length - 1)]!;
    members.push({ state, incarnation: fields.integer("Incarnation"), ...readPeer(fields, "Name", "Addr", "Port") });
  }
  return { kind: "pushPull", isJoin: header.flag("Join"), members, userState: rest("UserStateLen") };
}
