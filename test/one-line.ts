import { oneLine } from "../src/model/text/message-parts.js";

/** Applies {@link oneLine} to the texts of an outcome or a list, for a test of what is said and not of its layout. */
export function withOneLine<Value>(value: Value): Value {
  if (typeof value === "string") return oneLine(value) as Value;
  if (Array.isArray(value)) return value.map(withOneLine) as Value;
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, withOneLine(field)])) as Value;
}
