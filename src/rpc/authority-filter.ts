/**
 * Replaces the `:authority` of the requests in what an HTTP/2 client sends. grpc-go 1.53, which swarmctl 2.1.0 uses, puts the path of a unix socket there,
 * and Node.js resets such a stream before any handler sees it. Pure.
 *
 *     frame:   length (3) | type (1) | flags (1) | stream (4) | payload                          RFC 9113, section 4.1
 *     HEADERS: [pad length (1)] | [priority (5)] | fields | [padding]                            RFC 9113, section 6.2
 *     field:   1 index | 01 name [string] string | 001 table size | 000x name [string] string    RFC 7541, section 6
 *
 * The new value has as many characters as the old one. The tables of HPACK therefore stay in step on both sides, and later requests, which refer
 * to the value by its index, need no change.
 */

const PREFACE_BYTES = 24;
const FRAME_HEAD_BYTES = 9;
/** HTTP/2's default limit of a frame's payload, which our servers do not raise. */
const MAX_PAYLOAD_BYTES = 16_384;
const HEADERS = 0x1;
const PADDED = 0x8;
const PRIORITY = 0x20;
const PRIORITY_BYTES = 5;
/** The index of `:authority` in HPACK's static table. */
const AUTHORITY = 1;
const HUFFMAN = 0x80;
/** How many of HPACK's Huffman codes have 1, 2, 3 … 30 bits (RFC 7541, appendix B). The code is canonical, so this tells where each one ends. */
const CODES_BY_LENGTH = [
  0, 0, 0, 0, 10, 26, 32, 6, 0, 5, 3, 2, 6, 2, 3, 0, 0, 0, 3, 8, 13, 26, 29, 12, 4, 15, 19, 29, 0, 4,
];

export class AuthorityFilter {
  #prefaceLeft = PREFACE_BYTES;
  /** The beginning of a frame that has not arrived completely. */
  #held: Buffer = Buffer.alloc(0);

  /**
   * Takes the next bytes of the connection.
   * @returns the bytes to pass on
   * @throws RangeError for a frame that is larger than HTTP/2 allows
   */
  feed(chunk: Buffer): Buffer {
    const preface = chunk.subarray(0, this.#prefaceLeft);
    this.#prefaceLeft -= preface.length;
    const passed = [preface];
    let rest = Buffer.concat([this.#held, chunk.subarray(preface.length)]);
    while (rest.length >= FRAME_HEAD_BYTES) {
      const size = rest.readUIntBE(0, 3);
      if (size > MAX_PAYLOAD_BYTES) throw new RangeError(`an HTTP/2 frame of ${size} bytes is too large`);
      if (rest.length < FRAME_HEAD_BYTES + size) break;
      const frame = rest.subarray(0, FRAME_HEAD_BYTES + size);
      passed.push(frame[3] === HEADERS ? withoutAuthority(frame) : frame);
      rest = rest.subarray(frame.length);
    }
    this.#held = rest;
    return Buffer.concat(passed);
  }
}

/** A number or a string in a frame; undefined where the frame ends within it. */
type Item<T> = { readonly value: T; readonly end: number } | undefined;

/** Replaces the authority in a HEADERS frame. A frame that does not spell one out stays as it is, for the server to judge. */
function withoutAuthority(frame: Buffer): Buffer {
  const isPadded = (frame[4]! & PADDED) !== 0;
  const fields = frame.subarray(0, frame.length - (isPadded ? (frame[FRAME_HEAD_BYTES] ?? 0) : 0));
  const start = findAuthority(
    fields,
    FRAME_HEAD_BYTES + Number(isPadded) + (frame[4]! & PRIORITY ? PRIORITY_BYTES : 0),
  );
  const old = start === undefined ? undefined : readString(fields, start);
  if (start === undefined || !old) return frame;
  const length = fields[start]! & HUFFMAN ? huffmanLength(old.value) : old.value.length;
  const value = Buffer.alloc(length, "x");
  const changed = Buffer.concat([frame.subarray(0, start), stringHead(length), value, frame.subarray(old.end)]);
  changed.writeUIntBE(changed.length - FRAME_HEAD_BYTES, 0, 3);
  return changed;
}

/** Returns the offset of the authority's value. */
function findAuthority(fields: Buffer, from: number): number | undefined {
  let at: number | undefined = from;
  while (at !== undefined && at < fields.length) {
    const first: number = fields[at]!;
    const prefixBits: number = first & 0x80 ? 7 : first & 0x40 ? 6 : first & 0x20 ? 5 : 4;
    const index: Item<number> = readInteger(fields, at, prefixBits);
    at = index?.end;
    const isLiteral = prefixBits === 6 || prefixBits === 4;
    if (!index || !isLiteral) continue;
    if (index.value === AUTHORITY) return at;
    if (index.value === 0) at = readString(fields, index.end)?.end;
    if (at !== undefined) at = readString(fields, at)?.end;
  }
  return undefined;
}

/** Reads an integer that begins in the low bits of a byte (RFC 7541, section 5.1). */
function readInteger(bytes: Buffer, at: number, prefixBits: number): Item<number> {
  if (at >= bytes.length) return undefined;
  const full = (1 << prefixBits) - 1;
  let value = bytes[at]! & full;
  if (value < full) return { value, end: at + 1 };
  // Three more bytes hold every length that fits into a frame.
  for (const [place, byte] of bytes.subarray(at + 1, at + 4).entries()) {
    value += (byte & 0x7f) << (7 * place);
    if (byte < 0x80) return { value, end: at + place + 2 };
  }
  return undefined;
}

function readString(bytes: Buffer, at: number): Item<Buffer> {
  const size = readInteger(bytes, at, 7);
  if (!size || size.end + size.value > bytes.length) return undefined;
  return { value: bytes.subarray(size.end, size.end + size.value), end: size.end + size.value };
}

/** Encodes the length of a string without Huffman coding. */
function stringHead(length: number): Buffer {
  if (length < 0x7f) return Buffer.of(length);
  const head = [0x7f];
  let rest = length - 0x7f;
  for (; rest >= 0x80; rest >>= 7) head.push((rest & 0x7f) | 0x80);
  return Buffer.of(...head, rest);
}

/** Counts the characters of a Huffman-coded string. */
function huffmanLength(coded: Buffer): number {
  let characters = 0;
  let bits = 0;
  /** The rank of the bits so far among the sequences of their length that begin with no shorter code. */
  let rank = 0;
  for (const byte of coded) {
    for (let shift = 7; shift >= 0; shift--) {
      rank = rank * 2 + ((byte >> shift) & 1) - CODES_BY_LENGTH[bits++]!;
      if (rank >= 0) continue;
      characters++;
      bits = 0;
      rank = 0;
    }
  }
  return characters;
}
