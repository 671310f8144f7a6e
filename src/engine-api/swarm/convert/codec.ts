/**
 * Converts messages of the cluster to the JSON of the Engine API and back. One table for each object says what its fields are called on either side, so
 * that both directions always agree.
 */
import { isDeepStrictEqual } from "node:util";
import { ApiError } from "../../route.js";

/** Converts one kind of value. Neither direction sees a value that is not set. */
export interface Codec<T> {
  encode(value: T, version: number): unknown;
  /**
   * Converts the API's JSON to the value in a message.
   * @param where the path of the value in the body, for messages
   * @param stored the value that an update replaces. It keeps the fields that the client leaves out because its version does not have them
   * @throws ApiError when the value has the wrong form
   */
  decode(json: unknown, version: number, where: string, stored?: T): T;
  /** Whether the value is an object that only groups settings, so that a client omits it when it sets none of those that it knows. */
  readonly isGroup?: boolean;
  /** Tells whether a value means the same as none. Docker leaves such a value out, for example an empty list. */
  isNone?(value: T): boolean;
}

/** The name of a field in the message, its codec, and the first API version that has it. A field that is set is read and written in every version. */
export type FieldOf<M> = {
  [K in keyof M]-?: readonly [name: K, codec: Codec<Exclude<M[K], undefined>>, since?: number];
}[keyof M];

/** The fields of an object by their names in the API, in the order in which Docker writes them. */
export type Fields<M> = Readonly<Record<string, FieldOf<M>>>;

/** The version in which objects also have the fields that the API omits: with their zero values, or null. It is for templates. */
export const EVERY_FIELD = Number.POSITIVE_INFINITY;

type JsonObject = Readonly<Record<string, unknown>>;

/** Rejects a value of the wrong type. @throws ApiError with Docker's prefix "invalid JSON" */
export function throwWrongType(where: string, expected: string): never {
  throw new ApiError(400, `invalid JSON: ${where || "the body"} is not ${expected}`);
}

export function asObject(json: unknown, where: string): JsonObject {
  if (typeof json !== "object" || json === null || Array.isArray(json)) return throwWrongType(where, "an object");
  return json as JsonObject;
}

/** Reads a value by its key in any case, as Go does; null means that it is not set. Clients are known to write `mode` and `HealthCheck`. */
export function valueAt(json: JsonObject, key: string): unknown {
  if (Object.hasOwn(json, key)) return json[key] ?? undefined;
  const lower = key.toLowerCase();
  const found = Object.keys(json).find((one) => one.length === key.length && one.toLowerCase() === lower);
  return found === undefined ? undefined : (json[found] ?? undefined);
}

export function pathOf(where: string, key: string | number): string {
  return where === "" ? String(key) : `${where}.${key}`;
}

/** Builds the codec of a message from the table of its fields. @param make returns the message with the defaults of all its fields */
export function objectCodec<M extends object>(make: () => M, fields: Fields<M>): Codec<M> {
  const entries = Object.entries(fields) as [string, readonly [keyof M, Codec<unknown>, number?]][];
  const byLowerCase = new Map(entries.map((entry) => [entry[0].toLowerCase(), entry]));
  return {
    encode(message, version) {
      const json: Record<string, unknown> = {};
      for (const [key, [name, codec, since = 0]] of entries) {
        const value = message[name];
        const isOmitted = value === undefined || codec.isNone?.(value) || (version < since && value === false);
        if (isOmitted && version !== EVERY_FIELD) continue;
        json[key] = value === undefined ? null : codec.encode(value, version);
      }
      return json;
    },
    decode(json, version, where, stored) {
      const given = asObject(json, where);
      const message = make();
      // Clients send few of the fields that there are.
      for (const [sent, value] of Object.entries(given)) {
        // As in Go, an empty string means unset, also for an enum.
        if (value === null || value === "") continue;
        const entry = byLowerCase.get(sent.toLowerCase());
        if (entry === undefined) continue;
        const [key, [name, codec]] = entry;
        // A key in the exact case takes precedence.
        if (sent !== key && Object.hasOwn(given, key)) continue;
        const decoded = codec.decode(value, version, pathOf(where, key), stored?.[name]);
        if (!codec.isNone?.(decoded)) message[name] = decoded as M[keyof M];
      }
      for (const [key, [name, codec, since = 0]] of stored ? entries : []) {
        if (valueAt(given, key) !== undefined) continue;
        const kept = version < since ? stored![name] : unknownPart(codec, version, stored![name]);
        if (kept !== undefined) message[name] = kept as M[keyof M];
      }
      return message;
    },
  };
}

/** Marks the codec of an object as {@link Codec.isGroup}. */
export function group<T>(codec: Codec<T>): Codec<T> {
  return { ...codec, isGroup: true };
}

/** Returns what stays of a value that a client has left out: the settings of a group that its version does not have. */
export function unknownPart<T>(codec: Codec<T>, version: number, stored: T | undefined): T | undefined {
  if (!codec.isGroup || stored === undefined) return undefined;
  const kept = codec.decode({}, version, "", stored);
  return isDeepStrictEqual(kept, codec.decode({}, version, "")) ? undefined : kept;
}

/** Returns the codec of a list, which is omitted when it is empty. @param isSame tells which stored item an item of an update replaces */
export function listOf<T>(codec: Codec<T>, isSame?: (item: T, stored: T) => boolean): Codec<readonly T[]> {
  return {
    encode: (values, version) => values.map((value) => codec.encode(value, version)),
    decode(json, version, where, stored) {
      if (!Array.isArray(json)) return throwWrongType(where, "a list");
      const given = json.filter((value) => value !== null);
      return given.map((value, at) => {
        const item = codec.decode(value, version, pathOf(where, at));
        const replaced = isSame && stored?.find((one) => isSame(item, one));
        return replaced ? codec.decode(value, version, pathOf(where, at), replaced) : item;
      });
    },
    isNone: (values) => values.length === 0,
  };
}

/** Returns a codec that also writes zero and empty values, like a Go field without `omitempty`. */
export function always<T>({ encode, decode }: Codec<T>): Codec<T> {
  return { encode, decode };
}
