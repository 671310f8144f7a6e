/**
 * Reads and writes the MessagePack maps in which memberlist sends Go's structs.
 *
 * Go writes bytes and strings alike as the old raw type, which is today's `str`, so every `str` is read as bytes and never as UTF-8. Its decoder
 * (go-msgpack 0.5 to 2.1) takes `bin` for bytes and `str 8` for strings, so the package's encoder is used as it is.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
import { formatIp, parseAddress } from "../../../model/network/address.js";

/** Thrown for bytes that are no valid message. */
export class WireError extends Error {
  override readonly name = "WireError";
}

/** The decoder has no limit on nesting, so it is never shown more than this. The largest record has 512 bytes of metadata. */
const MAX_RECORD_BYTES = 1024;
/** Names end up in terminals and logs. Ours have 25 characters and Docker's 12. */
const NAME = /^[!-~]{0,64}$/;
const NO_BYTES = new Uint8Array();

const encoder = new Encoder();
const decoder = new Decoder({ rawStrings: true, maxArrayLength: 0, maxMapLength: 16, maxExtLength: 0 });

export function encodeRecord(fields: Readonly<Record<string, unknown>>): Uint8Array {
  return encoder.encode(fields);
}

/** Decodes the value at the start of `bytes`. @returns it and the number of bytes that it takes */
function firstValue(bytes: Uint8Array): [value: unknown, size: number] {
  try {
    // The package has no public way to tell where a value ends, and resets its position when the loop is left.
    for (const value of decoder.decodeMulti(bytes)) return [value, Reflect.get(decoder, "pos") as number];
    return [undefined, 0];
  } catch (error) {
    throw new WireError(`invalid MessagePack: ${(error as Error).message}`);
  }
}

/** Decodes a byte string of any length. @throws WireError */
export function decodeBytes(bytes: Uint8Array): Uint8Array {
  const type = bytes[0] ?? 0;
  const isBytes = type >> 5 === 0b101 || [0xc4, 0xc5, 0xc6, 0xd9, 0xda, 0xdb].includes(type);
  if (!isBytes) throw new WireError("a byte string is expected");
  return firstValue(bytes)[0] as Uint8Array;
}

/** The fields of one record. As in Go, a missing field has its zero value. Every method throws WireError for a field of another type. */
export class Fields {
  /** The number of bytes that the record takes. */
  readonly size: number;
  readonly #values: Readonly<Record<string, unknown>>;

  /** Reads the record that begins at `offset`. @throws WireError */
  constructor(bytes: Uint8Array, offset: number) {
    const [values, size] = firstValue(bytes.subarray(offset, offset + MAX_RECORD_BYTES));
    if ((values as object | undefined)?.constructor !== Object) throw new WireError("a map is expected");
    this.#values = values as Record<string, unknown>;
    this.size = size;
  }

  integer(key: string, max = 0xffff_ffff): number {
    const value = this.#values[key] ?? 0;
    if (typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= max) return value;
    throw new WireError(`${key} is not an integer from 0 to ${max}`);
  }

  flag(key: string): boolean {
    return this.#values[key] === true;
  }

  name(key: string): string {
    const name = String.fromCharCode(...this.#bytes(key));
    if (!NAME.test(name)) throw new WireError(`${key} is not a member's name`);
    return name;
  }

  /** Returns an IP address in its canonical form, or "" for an empty field. */
  address(key: string): string {
    const bytes = this.#bytes(key);
    if (bytes.length === 0 || bytes.length === 4) return bytes.join(".");
    if (bytes.length !== 16) throw new WireError(`${key} is not an IP address`);
    return unmapped(formatIp(6, BigInt(`0x${Buffer.from(bytes).toString("hex")}`)));
  }

  #bytes(key: string): Uint8Array {
    const value = this.#values[key] ?? NO_BYTES;
    if (value instanceof Uint8Array) return value;
    throw new WireError(`${key} is not a byte string`);
  }
}

/** Returns the 4 or 16 bytes of a valid IP address. */
export function addressBytes(address: string): Uint8Array {
  if (!address.includes(":")) return Uint8Array.from(address.split("."), Number);
  return Buffer.from(parseAddress(address)!.value.toString(16).padStart(32, "0"), "hex");
}

/** Turns "::ffff:10.0.0.1" into "10.0.0.1". */
export function unmapped(address: string): string {
  return address.startsWith("::ffff:") && address.includes(".") ? address.slice("::ffff:".length) : address;
}
