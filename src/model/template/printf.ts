/** Implements the verbs of Go's fmt that people use in templates. */
import { MAX_TEXT_LENGTH } from "./syntax.js";
import { isMap, isStruct, kindOf, textOf, type Value } from "./values.js";

/** The largest width and precision that Go allows. */
const MAX_WIDTH = 1e6;
const VERB = /%([-+# 0]*)(\*|\d*)(?:\.(\*|\d*))?(.|$)/gsu;

export function printf(format: string, ...args: readonly Value[]): string {
  let next = 0;
  let length = format.length;
  const number = (text: string | undefined): number | undefined => {
    const value = text === "*" ? args[next++] : text === undefined ? undefined : Number(text);
    return typeof value === "number" ? Math.max(-MAX_WIDTH, Math.min(value, MAX_WIDTH)) : undefined;
  };
  const written = format.replace(VERB, (_, flags: string, width, precision, verb: string) => {
    if (verb === "%") return "%";
    if (verb === "") return "%!(NOVERB)";
    const room = number(width) ?? 0;
    const digits = number(precision);
    if (next >= args.length) return `%!${verb}(MISSING)`;
    const text = oneText(verb, args[next++], flags, digits);
    length += Math.max(text.length, Math.abs(room));
    if (length > MAX_TEXT_LENGTH) throw new Error("the output is too long");
    return pad(text, Math.abs(room), flags + (room < 0 ? "-" : ""));
  });
  const extra = args.slice(next).map((value) => `${typeName(value)}=${textOf(value)}`);
  return extra.length === 0 ? written : `${written}%!(EXTRA ${extra.join(", ")})`;
}

function oneText(verb: string, value: Value, flags: string, digits: number | undefined): string {
  if (Array.isArray(value) && verb !== "v") {
    return `[${value.map((one: Value) => oneText(verb, one, flags, digits)).join(" ")}]`;
  }
  const signed = (text: string) => {
    const sign = flags.includes("+") ? "+" : flags.includes(" ") ? " " : "";
    return Number(value) >= 0 ? sign + text : text;
  };
  if (
    verb === "v" ||
    (verb === "s" && (typeof value === "string" || isMap(value) || isStruct(value))) ||
    (verb === "t" && typeof value === "boolean")
  ) {
    return cut(typeof value === "number" ? signed(textOf(value)) : textOf(value), digits);
  }
  if (typeof value === "string") {
    if (verb === "q") return quoted(cut(value, digits));
    if (verb === "x" || verb === "X") return inCase(Buffer.from(value).toString("hex"), verb);
  }
  if (typeof value === "number") {
    if (["f", "F", "e", "E"].includes(verb)) {
      const text = verb.toLowerCase() === "f" ? value.toFixed(Math.min(digits ?? 6, 100)) : exponential(value, digits);
      return signed(inCase(text, verb));
    }
    if (verb === "g")
      return signed(textOf(digits === undefined ? value : Number(value.toPrecision(clampDigits(digits)))));
    if (Number.isInteger(value)) {
      const base = { d: 10, b: 2, o: 8, x: 16, X: 16 }[verb];
      const prefix = flags.includes("#") ? ({ o: "0", x: "0x", X: "0X", b: "0b" }[verb] ?? "") : "";
      if (base !== undefined) {
        const text = inCase(Math.abs(value).toString(base), verb).padStart(digits ?? 0, "0");
        return signed(`${value < 0 ? "-" : ""}${prefix}${text}`);
      }
      if (verb === "c" && value >= 0 && value <= 0x10ffff) return String.fromCodePoint(value);
    }
  }
  return value === null || value === undefined ? `%!${verb}(<nil>)` : `%!${verb}(${typeName(value)}=${textOf(value)})`;
}

function exponential(value: number, digits: number | undefined): string {
  return value.toExponential(Math.min(digits ?? 6, 100)).replace(/(?<=e[+-])\d$/, "0$&");
}

/** Go writes control characters as the escaped byte (`\x1b`). */
function quoted(text: string): string {
  return JSON.stringify(text).replace(/\\u00([01][\da-f])/g, "\\x$1");
}

function clampDigits(digits: number): number {
  return Math.max(1, Math.min(digits, 100));
}

function cut(text: string, digits: number | undefined): string {
  return digits === undefined ? text : [...text].slice(0, digits).join("");
}

function inCase(text: string, verb: string): string {
  return verb === verb.toUpperCase() ? text.toUpperCase() : text;
}

function pad(text: string, width: number, flags: string): string {
  const missing = width - [...text].length;
  if (missing <= 0) return text;
  if (flags.includes("-")) return text + " ".repeat(missing);
  if (!flags.includes("0")) return " ".repeat(missing) + text;
  const sign = /^[+-]/.exec(text)?.[0] ?? "";
  return sign + "0".repeat(missing) + text.slice(sign.length);
}

function typeName(value: Value): string {
  if (typeof value === "string") return "string";
  if (typeof value === "number") return Number.isInteger(value) ? "int" : "float64";
  return typeof value === "boolean" ? "bool" : kindOf(value);
}
