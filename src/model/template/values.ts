/** Defines the values that templates work with, and which of them Go's text/template treats as true, as equal, and how it writes them. */

/** A Map is a Go map, whose entries may be missing; any other object is a struct, which has no fields besides those of the object. */
export type Value =
  | string
  | number
  | boolean
  | null
  | undefined
  | readonly Value[]
  | ReadonlyMap<string, Value>
  | { readonly [field: string]: Value };

export type Struct = { readonly [field: string]: Value };

/** How a struct prints and tests when it stands for another Go value, such as a duration or a nil pointer. */
export interface Forms {
  readonly text?: string;
  readonly json?: number;
  readonly isTrue: boolean;
}

const FORMS = new WeakMap<Struct, Forms>();
const formsOf = (value: Value): Forms | undefined => FORMS.get(value as Struct);

export function withForms(struct: Struct, forms: Forms): Struct {
  FORMS.set(struct, forms);
  return struct;
}

export function isMap(value: Value): value is ReadonlyMap<string, Value> {
  return value instanceof Map;
}

export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

export function isStruct(value: Value): value is Struct {
  return typeof value === "object" && value !== null && !isMap(value) && !isList(value);
}

export function isTrue(value: Value): boolean {
  if (isMap(value)) return value.size > 0;
  return isList(value) ? value.length > 0 : (formsOf(value)?.isTrue ?? Boolean(value));
}

/** Returns the entries of a map in the order in which Go writes them. */
export function entriesOf(map: ReadonlyMap<string, Value>): readonly (readonly [string, Value])[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

/** Names the kind of a value for error messages. */
export function kindOf(value: Value): string {
  if (value === null || value === undefined) return "nothing";
  if (typeof value === "string") return "a string";
  if (typeof value === "number") return "a number";
  if (typeof value === "boolean") return "a boolean";
  return isList(value) ? "a list" : isMap(value) ? "a map" : "an object";
}

/** Formats a value as `%v` of Go's fmt does. */
export function textOf(value: Value): string {
  if (value === null || value === undefined) return "<nil>";
  if (typeof value === "number") return numberText(value);
  if (typeof value !== "object") return String(value);
  if (isList(value)) return `[${value.map(textOf).join(" ")}]`;
  if (isMap(value))
    return `map[${entriesOf(value)
      .map(([key, one]) => `${key}:${textOf(one)}`)
      .join(" ")}]`;
  return formsOf(value)?.text ?? `{${Object.values(value).map(textOf).join(" ")}}`;
}

/** Go changes to exponents earlier than JavaScript for small numbers, and writes exponents with two digits. */
function numberText(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf";
  const isSmall = value !== 0 && Math.abs(value) < 1e-4;
  return (isSmall ? value.toExponential() : String(value)).replace(/(?<=e[+-])\d$/, "0$&");
}

export function jsonOf(value: Value): string {
  const plain = (one: Value): unknown => {
    if (one === undefined) return null;
    if (isList(one)) return one.map(plain);
    if (isMap(one)) return Object.fromEntries(entriesOf(one).map(([key, item]) => [key, plain(item)]));
    if (!isStruct(one)) return one;
    return formsOf(one)?.json ?? Object.fromEntries(Object.entries(one).map(([key, item]) => [key, plain(item)]));
  };
  return JSON.stringify(plain(value)).replace(/[\u2028\u2029]/g, (one) => `\\u${one.charCodeAt(0).toString(16)}`);
}
