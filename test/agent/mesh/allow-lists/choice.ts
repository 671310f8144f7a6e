import { seededRandom } from "../../../chance.js";

export type Choose = <const Value>(...values: readonly Value[]) => Value;

/** Returns a function that picks one of its arguments. */
export function seededChoice(): Choose {
  const random = seededRandom();
  return (...values) => values[Math.floor(random() * values.length)]!;
}
