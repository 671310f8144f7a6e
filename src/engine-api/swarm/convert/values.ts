/** Codecs for the API's scalar values: strings, numbers, enums, durations and times. */
import type { Duration } from "../../../api/generated/google/protobuf/duration.js";
import type { Timestamp } from "../../../api/generated/google/protobuf/timestamp.js";
import { ApiError } from "../../route.js";
import { asObject, type Codec, throwWrongType } from "./codec.js";
import { clamped, folded } from "./wide-integers.js";

/** The codec of a string, which is omitted when it is empty. */
export const text: Codec<string> = {
  encode: (value) => value,
  decode: (json, _version, where) => (typeof json === "string" ? json : throwWrongType(where, "a string")),
  isNone: (value) => value === "",
};

export const bool: Codec<boolean> = {
  encode: (value) => value,
  decode: (json, _version, where) => (typeof json === "boolean" ? json : throwWrongType(where, "true or false")),
  isNone: (value) => !value,
};

/** Reads a whole number, which a client may also have written as 1e9. @throws ApiError */
function wholeNumber(json: unknown, min: bigint, max: bigint, where: string, unit = ""): bigint {
  const value = typeof json === "number" && Number.isInteger(json) ? BigInt(json) : json;
  if (typeof value === "bigint" && value >= min && value <= max) return value;
  return throwWrongType(where, `an integer${unit} from ${min} to ${max}`);
}

function integer(min: bigint, max: bigint, narrowed = clamped): Codec<number> {
  return {
    encode: (value) => value,
    decode: (json, _version, where) => narrowed(wholeNumber(json, min, max, where)),
    isNone: (value) => value === 0,
  };
}

const MAX_INT64 = 2n ** 63n - 1n;
const MAX_UINT64 = 2n ** 64n - 1n;

export const int64 = integer(-MAX_INT64 - 1n, MAX_INT64);
export const uint64 = integer(0n, MAX_UINT64);
export const int32 = integer(-(2n ** 31n), 2n ** 31n - 1n);
export const uint32 = integer(0n, 2n ** 32n - 1n);
/** A number of which only a change matters, such as `ForceUpdate`. */
export const counter = integer(0n, MAX_UINT64, folded);

export const ratio: Codec<number> = {
  // The message has single precision, and Docker writes the shortest number that gives the same one.
  encode: (value) => Number(Math.fround(value).toPrecision(7)),
  decode: (json, _version, where) => (typeof json === "number" ? json : throwWrongType(where, "a number")),
};

type TextMap = { [key: string]: string };

/** The codec of a string map such as labels, whose keys keep their case. */
export const textMap: Codec<TextMap> = {
  encode: (value) => value,
  decode(json, _version, where) {
    const entries = Object.entries(asObject(json, where)).map(([key, value]) => {
      if (value !== null && typeof value !== "string") return throwWrongType(`${where}.${key}`, "a string");
      return [key, value ?? ""] as const;
    });
    return Object.fromEntries(entries);
  },
  isNone: (value) => Object.keys(value).length === 0,
};

/** Bytes that are text, such as a certificate in PEM. */
export const textBytes: Codec<Buffer> = {
  encode: (value) => value.toString(),
  decode: (json, version, where) => Buffer.from(text.decode(json, version, where)),
  isNone: (value) => value.length === 0,
};

const BASE64 = /^[A-Za-z0-9+/\r\n]*={0,2}[\r\n]*$/;

export const base64Bytes: Codec<Buffer> = {
  encode: (value) => value.toString("base64"),
  decode(json, _version, where) {
    if (typeof json !== "string" || !BASE64.test(json)) return throwWrongType(where, "base64");
    return Buffer.from(json, "base64");
  },
  isNone: (value) => value.length === 0,
};

const SECOND_NS = 1_000_000_000n;

/** A duration in nanoseconds for fields where zero differs from unset, so zero is written too. */
export const optionalDuration: Codec<Duration> = {
  encode({ seconds, nanos }) {
    const exact = BigInt(seconds) * SECOND_NS + BigInt(nanos);
    // A longer one does not fit into Go's int64.
    const ns = exact > MAX_INT64 ? MAX_INT64 : exact < -MAX_INT64 ? -MAX_INT64 : exact;
    return String(Number(ns)) === String(ns) ? Number(ns) : ns;
  },
  decode(json, _version, where) {
    const ns = wholeNumber(json, -MAX_INT64 - 1n, MAX_INT64, where, " of nanoseconds");
    return { seconds: Number(ns / SECOND_NS), nanos: Number(ns % SECOND_NS) };
  },
};

/** A duration in nanoseconds for fields where zero means unset. */
export const duration: Codec<Duration> = {
  ...optionalDuration,
  isNone: ({ seconds, nanos }) => seconds === 0 && nanos === 0,
};

/**
 * Returns the codec of an enum, whose names are read case-insensitively.
 * @param words the API's name for each value of the enum
 * @param refusal returns Docker's message for an unknown name
 */
export function enumCodec<T extends number>(
  words: Readonly<Record<T, string>>,
  refusal: (word: string) => string,
): Codec<T> {
  const numbers = new Map(Object.entries<string>(words).map(([number, word]) => [word, Number(number) as T]));
  return {
    encode: (value) => words[value],
    decode(json, version, where) {
      const word = text.decode(json, version, where);
      const found = numbers.get(word.toLowerCase());
      if (found === undefined) throw new ApiError(400, refusal(word));
      return found;
    },
  };
}

/** Returns the API's word for each value of a generated enum: "on-failure" for `ON_FAILURE`. */
export function wordsOf<T extends number>(values: Readonly<Record<string, T | string>>): Readonly<Record<T, string>> {
  const members = Object.entries(values).filter(([, value]) => typeof value === "number");
  const words = members.map(([name, value]) => [value, name.toLowerCase().replaceAll("_", "-")]);
  return Object.fromEntries(words);
}

/** Returns the codec of a generated enum. @param noun what Docker calls it when it refuses a word */
export function namedEnum<T extends number>(values: Readonly<Record<string, T | string>>, noun: string): Codec<T> {
  return enumCodec(wordsOf(values), (word) => `invalid ${noun}: "${word}"`);
}

/** An unset time, as Go writes it. */
const NO_TIME = "0001-01-01T00:00:00Z";

/** Formats a time with the nanoseconds that it has, as RFC 3339 wants it: clients refuse a whole list because of one bad time. */
export function timeText(time: Timestamp | undefined): string {
  if (time === undefined) return NO_TIME;
  const seconds = new Date(time.seconds * 1000).toISOString().slice(0, 19);
  const fraction = time.nanos === 0 ? "" : `.${String(time.nanos).padStart(9, "0").replace(/0+$/, "")}`;
  return `${seconds}${fraction}Z`;
}
