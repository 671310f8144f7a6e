/**
 * Reads DER (ITU-T X.690) as strictly as it is defined: one encoding for each value, so that what was signed is what is read. Every step
 * advances by at least two bytes and reads no byte outside of its element; there is no recursion, and the depth is limited.
 */
import { TAG } from "./der.js";

/** Thrown when the bytes are not DER, or not the expected element. The message quotes none of them. */
export class DerError extends Error {
  override readonly name = "DerError";
}

export interface DerValue {
  readonly tag: number;
  readonly contents: Buffer;
  /** The whole element: tag, length and contents. */
  readonly whole: Buffer;
}

/** The most bytes that are read, which is more than any certificate or request has. */
export const MAX_DER_BYTES = 64 * 1024;
/** The most nested levels that are read; a certificate needs 8. */
const MAX_DEPTH = 16;
/** The longest object identifier that is read. Those that a cluster uses have at most nine bytes; the rest is room for unknown extensions. */
const MAX_OID_BYTES = 64;

/** The markers of the long forms of tags and lengths (ITU-T X.690 sections 8.1.2 and 8.1.3). */
const HIGH_TAG_NUMBER = 0x1f;
const LONG_LENGTH = 0x80;
/** Four length octets cover far more than {@link MAX_DER_BYTES}, and keep the length an exact number. */
const MAX_LENGTH_OCTETS = 4;
const UTC_TIME = /^\d{12}Z$/;
const GENERALIZED_TIME = /^\d{14}Z$/;

export class DerReader {
  readonly #bytes: Buffer;
  readonly #depth: number;
  #at = 0;

  /** Creates a reader at the start of the bytes. @throws DerError for more than {@link MAX_DER_BYTES} */
  constructor(bytes: Buffer, depth = 0) {
    if (bytes.length > MAX_DER_BYTES) throw new DerError(`more than ${MAX_DER_BYTES} bytes`);
    if (depth > MAX_DEPTH) throw new DerError(`more than ${MAX_DEPTH} levels`);
    this.#bytes = bytes;
    this.#depth = depth;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /** Checks that all input was consumed. @throws DerError when bytes are left */
  end(): void {
    if (!this.isAtEnd) throw new DerError(`${this.#bytes.length - this.#at} trailing bytes`);
  }

  /** Returns the next tag without reading its element; undefined at the end. */
  peek(): number | undefined {
    return this.#bytes[this.#at];
  }

  /** Reads the next element, which may have any tag when none is given. */
  next(tag?: number): DerValue {
    const start = this.#at;
    const found = this.#octet(start);
    if (tag !== undefined && found !== tag) throw new DerError(`found tag ${hex(found)}, expected ${hex(tag)}`);
    if ((found & HIGH_TAG_NUMBER) === HIGH_TAG_NUMBER) throw new DerError("unsupported multi-byte tag");
    const { length, from } = this.#length(start + 1);
    if (length > this.#bytes.length - from) throw new DerError("an element is longer than its container");
    this.#at = from + length;
    return {
      tag: found,
      contents: this.#bytes.subarray(from, this.#at),
      whole: this.#bytes.subarray(start, this.#at),
    };
  }

  /** Reads the next element if it has this tag. */
  optional(tag: number): DerValue | undefined {
    return this.peek() === tag ? this.next(tag) : undefined;
  }

  /** Reads the next element, and returns a reader for its contents. */
  enter(tag: number): DerReader {
    return this.inside(this.next(tag));
  }

  /** Returns a reader for the contents of an element that was read here. */
  inside(value: DerValue): DerReader {
    return new DerReader(value.contents, this.#depth + 1);
  }

  /** Reads a non-negative integer as whole octets, without the octet that keeps it non-negative; empty for 0. */
  unsigned(): Buffer {
    const { contents } = this.next(TAG.integer);
    const [first, second] = contents;
    if (first === undefined) throw new DerError("an empty integer");
    if (first >= 0x80) throw new DerError("a negative integer");
    if (first !== 0) return contents;
    if (second !== undefined && second < 0x80) throw new DerError("a non-minimal integer encoding");
    return contents.subarray(1);
  }

  /** Reads an integer of at most 31 bits. */
  smallInteger(): number {
    const octets = this.unsigned();
    const value = octets.reduce((sum, octet) => sum * 256 + octet, 0);
    if (octets.length > 4 || value > 0x7fff_ffff) throw new DerError("an integer of more than 31 bits");
    return value;
  }

  boolean(): boolean {
    const { contents } = this.next(TAG.boolean);
    if (contents.length !== 1 || (contents[0] !== 0 && contents[0] !== 0xff)) throw new DerError("invalid boolean");
    return contents[0] === 0xff;
  }

  null(): void {
    if (this.next(TAG.null).contents.length > 0) throw new DerError("a null with contents");
  }

  bitString(): { readonly octets: Buffer; readonly unusedBits: number } {
    const { contents } = this.next(TAG.bitString);
    const unusedBits = contents[0];
    const last = contents.at(-1)!;
    if (unusedBits === undefined || unusedBits > 7 || (contents.length === 1 && unusedBits > 0)) {
      throw new DerError("invalid bit string");
    }
    if (contents.length > 1 && (last & ((1 << unusedBits) - 1)) !== 0) {
      throw new DerError("a field is wrongly encoded, as an ASN.1 bit string whose padding bits are not zero");
    }
    return { octets: contents.subarray(1), unusedBits };
  }

  /** Reads a bit string of whole octets, as signatures and keys are. */
  octetsOfBitString(): Buffer {
    const { octets, unusedBits } = this.bitString();
    if (unusedBits !== 0)
      throw new DerError("a field is wrongly encoded, as an ASN.1 bit string that is not a whole number of bytes");
    return octets;
  }

  /** Reads an object identifier, such as "1.2.840.10045.4.3.2". */
  oid(): string {
    const { contents } = this.next(TAG.oid);
    if (contents.length === 0 || contents.length > MAX_OID_BYTES || contents.at(-1)! >= 0x80) {
      throw new DerError("invalid object identifier");
    }
    const arcs: number[] = [];
    let arc = 0;
    let isFirst = true;
    for (const octet of contents) {
      if (isFirst && octet === 0x80) throw new DerError("a non-minimal object identifier encoding");
      arc = arc * 128 + (octet & 0x7f);
      if (!Number.isSafeInteger(arc))
        throw new DerError("a field is identified by an OID with a number above 53 bits, which tswarm cannot read");
      isFirst = octet < 0x80;
      if (!isFirst) continue;
      arcs.push(arc);
      arc = 0;
    }
    const [head = 0, ...rest] = arcs;
    const first = Math.min(2, Math.floor(head / 40));
    return [first, head - first * 40, ...rest].join(".");
  }

  /** Reads a UTCTime or GeneralizedTime, as RFC 5280 section 4.1.2.5 defines them. @returns milliseconds since 1970 */
  time(): number {
    const { tag, contents } = this.next();
    const text = contents.toString("latin1");
    const isShort = tag === TAG.utcTime && UTC_TIME.test(text);
    if (!isShort && !(tag === TAG.generalizedTime && GENERALIZED_TIME.test(text))) throw new DerError("invalid time");
    const digits = isShort ? `${Number(text.slice(0, 2)) < 50 ? "20" : "19"}${text}` : text;
    const [, year, month, day, hour, minute, second] = /^(....)(..)(..)(..)(..)(..)/.exec(digits)!;
    const iso = `${year}-${month}-${day}T${hour}:${minute}:${second}.000Z`;
    const ms = Date.parse(iso);
    // `Date` turns a day that a month does not have into one of the next month.
    if (Number.isNaN(ms) || new Date(ms).toISOString() !== iso) throw new DerError("invalid time value");
    return ms;
  }

  #octet(at: number): number {
    const octet = this.#bytes[at];
    if (octet === undefined) throw new DerError("unexpected end of data");
    return octet;
  }

  #length(at: number): { readonly length: number; readonly from: number } {
    const first = this.#octet(at);
    if (first < LONG_LENGTH) return { length: first, from: at + 1 };
    const count = first - LONG_LENGTH;
    if (count === 0) throw new DerError("an indefinite length");
    if (count > MAX_LENGTH_OCTETS) throw new DerError(`a length of ${count} octets`);
    let length = 0;
    for (let index = 1; index <= count; index++) length = length * 256 + this.#octet(at + index);
    if (length < LONG_LENGTH || this.#octet(at + 1) === 0) throw new DerError("a non-minimal length encoding");
    return { length, from: at + 1 + count };
  }
}

function hex(tag: number): string {
  return `0x${tag.toString(16).padStart(2, "0")}`;
}
