/**
 * Defines the functions of templates: Go's own, those that Docker's command line adds, and SwarmKit's `join`, whose separator comes first. A function
 * that rejects its arguments throws a plain Error.
 */
import { printf } from "./printf.js";
import { MAX_TEXT_LENGTH } from "./syntax.js";
import { isList, isMap, isTrue, jsonOf, kindOf, textOf, type Value } from "./values.js";

export interface TemplateFunction {
  /** The least number of arguments that the function takes. */
  readonly least: number;
  readonly most: number;
  readonly call: (...args: readonly Value[]) => Value;
}

export type Functions = Readonly<Record<string, TemplateFunction>>;

export function takes(least: number, most: number, call: TemplateFunction["call"]): TemplateFunction {
  return { least, most, call };
}

const ANY = Number.POSITIVE_INFINITY;

export const FUNCTIONS: Functions = {
  // These are called only when none of the earlier arguments has decided: arguments are evaluated one by one, and no further than needed.
  and: takes(1, ANY, (...args) => args.at(-1)),
  or: takes(1, ANY, (...args) => args.at(-1)),
  not: takes(1, 1, (value) => !isTrue(value)),
  eq: takes(2, ANY, (value, ...others) => others.some((other) => isEqual(value, other))),
  ne: takes(2, 2, (a, b) => !isEqual(a, b)),
  lt: takes(2, 2, (a, b) => compare(a, b) < 0),
  le: takes(2, 2, (a, b) => compare(a, b) <= 0),
  gt: takes(2, 2, (a, b) => compare(a, b) > 0),
  ge: takes(2, 2, (a, b) => compare(a, b) >= 0),
  len: takes(1, 1, lengthOf),
  index: takes(1, ANY, (value, ...keys) => keys.reduce(entryOf, value)),
  slice: takes(1, 3, slice),
  print: takes(0, ANY, print),
  println: takes(0, ANY, (...args) => `${args.map(textOf).join(" ")}\n`),
  printf: takes(1, ANY, (format, ...args) => printf(text(format), ...args)),
  html: takes(0, ANY, (...args) => print(...args).replace(/[&<>"']/g, (one) => `&${HTML[one]};`)),
  urlquery: takes(0, ANY, (...args) => new URLSearchParams([["", print(...args)]]).toString().slice(1)),

  json: takes(1, 1, jsonOf),
  split: takes(2, 2, (value, separator) => text(value).split(text(separator))),
  join: takes(1, ANY, (first, ...others) =>
    isList(first) ? first.map(text).join(text(others[0] ?? "")) : others.map(text).join(text(first)),
  ),
  lower: takes(1, 1, (value) => text(value).toLowerCase()),
  upper: takes(1, 1, (value) => text(value).toUpperCase()),
  title: takes(1, 1, (value) => text(value).replace(/(?<![\p{L}\p{N}_])\p{L}/gu, (letter) => letter.toUpperCase())),
  pad: takes(3, 3, (value, before, after) => (text(value) === "" ? "" : spaces(before) + text(value) + spaces(after))),
  truncate: takes(2, 2, (value, length) => [...text(value)].slice(0, whole(length)).join("")),
};

/** Functions for the header line of a table: titles stay as they are, whatever the functions do to the values below them. */
export const TITLE_FUNCTIONS: Functions = {
  ...FUNCTIONS,
  ...Object.fromEntries(
    ["json", "split", "join", "lower", "upper", "title", "truncate"].map((name) => {
      const { least, most } = FUNCTIONS[name]!;
      return [name, takes(least, most, (title) => title)];
    }),
  ),
};

const HTML: Readonly<Record<string, string>> = { "&": "amp", "<": "lt", ">": "gt", '"': "#34", "'": "#39" };

/** Implements Go's Sprint: there is a space between two values when neither is a string. */
function print(...args: readonly Value[]): string {
  const isText = (value: Value) => typeof value === "string";
  return args.map((one, at) => (at > 0 && !isText(one) && !isText(args[at - 1]) ? " " : "") + textOf(one)).join("");
}

function text(value: Value): string {
  if (typeof value !== "string") throw new Error(`expected a string, got ${kindOf(value)}`);
  return value;
}

function whole(value: Value): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= 0) return value;
  throw new Error(`expected an integer, got ${typeof value === "number" ? value : kindOf(value)}`);
}

function spaces(count: Value): string {
  const length = whole(count);
  if (length > MAX_TEXT_LENGTH) throw new Error(`${length} spaces are too many`);
  return " ".repeat(length);
}

function isEqual(a: Value, b: Value): boolean {
  const isNothing = (value: Value) => value === null || value === undefined;
  if (isNothing(a) || isNothing(b)) return isNothing(a) && isNothing(b);
  checkComparable(a, b);
  return a === b;
}

function compare(a: Value, b: Value): number {
  checkComparable(a, b);
  if (typeof a === "boolean") throw new Error("booleans cannot be ordered");
  return a === b ? 0 : a! < b! ? -1 : 1;
}

function checkComparable(a: Value, b: Value): void {
  if (typeof a === typeof b && typeof a !== "object" && a !== undefined) return;
  throw new Error(`${kindOf(a)} cannot be compared with ${kindOf(b)}`);
}

function lengthOf(value: Value): number {
  if (typeof value === "string") return Buffer.byteLength(value);
  if (isList(value)) return value.length;
  if (isMap(value)) return value.size;
  throw new Error(`${kindOf(value)} has no length`);
}

/** Returns an entry of a map or list. A missing entry of a map is an empty string, since Docker's maps hold strings. */
function entryOf(value: Value, key: Value): Value {
  if (isMap(value)) return value.get(text(key)) ?? "";
  if (!isList(value)) throw new Error(`${kindOf(value)} cannot be indexed`);
  const at = whole(key);
  if (at >= value.length) throw new Error(`index ${at} out of range: the length is ${value.length}`);
  return value[at];
}

/** Returns a part of a text or list. Positions in a text count bytes, as its length does. */
function slice(value: Value, from: Value = 0, to?: Value): Value {
  if (typeof value !== "string" && !isList(value)) throw new Error(`${kindOf(value)} cannot be sliced`);
  const length = lengthOf(value);
  const start = whole(from);
  const end = to === undefined ? length : whole(to);
  if (start > end || end > length) throw new Error(`slice ${start} to ${end} out of range: the length is ${length}`);
  return isList(value) ? value.slice(start, end) : Buffer.from(value).subarray(start, end).toString();
}
