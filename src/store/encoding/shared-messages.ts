/**
 * A cache of messages that many objects have in common: all tasks of a service carry its specification, its endpoint and its networks.
 * Equal bytes become one object, which is decoded once and frozen. Such an object is encoded once, and its bytes are copied from then on.
 */
import type { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { GenerationalCache } from "./generational-cache.js";

/** The functions that the generated code has for each message. */
export interface MessageFns<T> {
  encode(message: T, writer?: BinaryWriter): BinaryWriter;
  decode(input: BinaryReader | Uint8Array, length?: number): T;
}

/**
 * The capacity of one generation, by the estimate of {@link weigh}. It trades memory against repeated decoding, and holds about 2,700 messages of a
 * kilobyte.
 */
const MAX_KEPT_BYTES = 16 * 1024 * 1024;
/** The interned strings or lists of one generation, which is room for the ids of thousands of nodes and services. A miss only costs a duplicate. */
const MAX_STRINGS = 8192;
/** The largest message that is cached. It holds the endpoint of a service with the largest range of ports. */
const MAX_SHARED_BYTES = 768 * 1024;
/**
 * The memory of a cache entry besides its data. Measurements with specifications show that a decoded message takes about four times
 * its bytes, and its map entries a kilobyte.
 */
const OVERHEAD_BYTES = 1024;
const DECODED_FACTOR = 5;

interface Shared {
  readonly fns: unknown;
  readonly bytes: Buffer;
  readonly message: object;
}

const weigh = ({ bytes }: { readonly bytes: Buffer }) => DECODED_FACTOR * bytes.length + OVERHEAD_BYTES;

/** The size of a slab, which trades fewer allocations against the memory that one surviving piece keeps alive. */
const SLAB_BYTES = 64 * 1024;

/**
 * Copies short pieces out of large buffers, so that the large buffers can be freed. Pieces with the same lifetime are stored together. In
 * Node's own pool, each piece would keep eight kilobytes alive in which everything else is long unused.
 */
class Slabs {
  #slab = Buffer.alloc(0);
  #used = 0;

  copy(source: Buffer, start: number, end: number): Buffer {
    const length = end - start;
    if (length > SLAB_BYTES / 4) return Buffer.from(source.subarray(start, end));
    if (this.#used + length > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#used = 0;
    }
    const copy = this.#slab.subarray(this.#used, this.#used + length);
    source.copy(copy, 0, start, end);
    this.#used += length;
    return copy;
  }
}

export class SharedMessages {
  readonly #slabs = new Slabs();
  /** The decoded messages by a hash of their type and bytes. When two messages have the same hash, the newer one replaces the older one. */
  readonly #decoded = new GenerationalCache<number, Shared>(MAX_KEPT_BYTES, weigh);
  /** A salt for the hash of each type. With it, equal bytes of two types, such as empty ones, do not replace each other. */
  readonly #salts = new Map<unknown, number>();
  readonly #encoded = new GenerationalCache<object, { readonly bytes: Buffer }>(MAX_KEPT_BYTES, weigh);
  readonly #lists = new GenerationalCache<string, readonly string[]>(MAX_STRINGS);
  readonly #strings = new GenerationalCache<string, string>(MAX_STRINGS);

  /** Decodes a message. @returns the message in the bytes [start, end), frozen */
  decode<T extends object>(source: Buffer, start: number, end: number, fns: MessageFns<T>): T {
    if (end - start > MAX_SHARED_BYTES) return fns.decode(source.subarray(start, end));
    const hash = hashOf(source, start, end, this.#saltOf(fns));
    const known = this.#decoded.get(hash);
    if (known && known.fns === fns && known.bytes.compare(source, start, end) === 0) return known.message as T;
    const bytes = this.#slabs.copy(source, start, end);
    const message = deepFreeze(fns.decode(bytes));
    this.#decoded.set(hash, { fns, bytes, message });
    this.#encoded.set(message, { bytes });
    return message;
  }

  encode<T extends object>(message: T, fns: MessageFns<T>): Buffer {
    const known = this.#encoded.get(message);
    if (known) return known.bytes;
    const encoded = fns.encode(message).finish();
    const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.byteLength);
    if (bytes.length <= MAX_SHARED_BYTES) this.#encoded.set(message, { bytes });
    return bytes;
  }

  #saltOf(fns: unknown): number {
    const known = this.#salts.get(fns);
    if (known !== undefined) return known;
    const salt = Math.imul(this.#salts.size + 1, 0x9e3779b1);
    this.#salts.set(fns, salt);
    return salt;
  }

  /** Returns one frozen list for all equal lists, for example of names. */
  list(texts: readonly string[]): readonly string[] {
    const key = texts.join("\0");
    const known = this.#lists.get(key);
    if (known?.length === texts.length && known.every((text, at) => text === texts[at])) return known;
    this.#lists.set(key, Object.freeze(texts));
    return texts;
  }

  /** Returns one string for all equal ids of nodes and services. */
  string(text: string): string {
    const known = this.#strings.get(text);
    if (known !== undefined) return known;
    this.#strings.set(text, text);
    return text;
  }
}

/** Computes a hash over four bytes at a time. It mixes them as FNV-1a does, with an additional rotation so that the high bits have an effect. */
function hashOf(bytes: Buffer, start: number, end: number, salt: number): number {
  let hash = 0x811c9dc5 ^ salt ^ (end - start);
  let at = start;
  for (; at + 4 <= end; at += 4) {
    const word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    hash = Math.imul(hash ^ word, 0x01000193);
    hash = (hash << 13) | (hash >>> 19);
  }
  for (; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193);
  return hash ^ (hash >>> 15);
}

function deepFreeze<T>(value: T): T {
  if (typeof value !== "object" || value === null || Object.isFrozen(value)) return value;
  // Typed arrays cannot be frozen.
  if (ArrayBuffer.isView(value)) return value;
  for (const inner of Object.values(value)) deepFreeze(inner);
  return Object.freeze(value);
}
