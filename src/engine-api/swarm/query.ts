/** Reads the parameters of a request, by the rules of Docker's daemon. */
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { type ApiCall, ApiError } from "../route.js";

const FALSE_WORDS = new Set(["", "0", "no", "false", "none"]);
const GO_TRUE = new Set(["1", "t", "T", "TRUE", "true", "True"]);
const GO_FALSE = new Set(["0", "f", "F", "FALSE", "false", "False"]);

/** Reads a lenient boolean such as `force`: every value is true except "", "0", "no", "false" and "none". */
export function isOn(call: ApiCall, name: string): boolean {
  return !FALSE_WORDS.has((call.query.get(name) ?? "").trim().toLowerCase());
}

/** Reads a switch that has to be a boolean of Go; false when it is missing. @throws ApiError */
export function booleanOf(call: ApiCall, name: string): boolean {
  const given = call.query.get(name) || "false";
  if (GO_TRUE.has(given)) return true;
  if (GO_FALSE.has(given)) return false;
  throw new ApiError(400, `invalid value for ${name}: ${given}: strconv.ParseBool: parsing "${given}": invalid syntax`);
}

/** Reads the version that a change is based on. @param kind the word for the object in the message @throws ApiError */
export function versionOf(call: ApiCall, kind: string): { readonly index: number } {
  const given = call.query.get("version") ?? "";
  const refuse = (reason: string) =>
    new ApiError(400, `invalid ${kind} version '${given}': strconv.ParseUint: parsing "${given}": ${reason}`);
  if (!/^\d+$/.test(given)) throw refuse("invalid syntax");
  if (BigInt(given) >= 2n ** 64n) throw refuse("value out of range");
  // No object reaches such a version, so the nearest that a message holds is just as wrong.
  return { index: Math.min(Number(given), Number.MAX_SAFE_INTEGER) };
}

/** Reads a time in seconds since 1970, `1700000000.000000001`; undefined when it is missing or zero. @throws ApiError */
export function timeOf(call: ApiCall, name: string): Timestamp | undefined {
  const given = call.query.get(name) || "0";
  const parts = /^(\d{1,12})(?:\.(\d{1,9}))?$/.exec(given);
  if (!parts) throw new ApiError(400, `invalid value for ${name}: "${given}" is not a Unix timestamp`);
  const time = { seconds: Number(parts[1]), nanos: Number((parts[2] ?? "").padEnd(9, "0")) };
  return time.seconds === 0 && time.nanos === 0 ? undefined : time;
}
