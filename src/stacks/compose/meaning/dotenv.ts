/** Parses `.env` and `env_file` by Compose's rules. Messages never quote values, which may be secrets. */
import { StackFileError } from "../node.js";

export interface Assignment {
  /** The number of its line. */
  readonly number: number;
  readonly name: string;
  /** The value before its variables are filled in; undefined for a name alone. */
  readonly value: string | undefined;
}

const ESCAPES: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  $: "$$",
  '"': '"',
  "\\": "\\",
};

/** @throws StackFileError */
export function* assignmentsOf(text: string, file: string): Iterable<Assignment> {
  let at = 0;
  let line = 1;
  const take = (pattern: RegExp): readonly (string | undefined)[] => {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (!found) return [];
    at = pattern.lastIndex;
    line += found[0].split("\n").length - 1;
    return found;
  };
  while (at < text.length) {
    if (take(/\s+|#[^\n]*/y).length > 0) continue;
    const number = line;
    const [, name, sign] = take(/(?:export[ \t]+)?([\p{L}\p{N}_.[\]-]+)[^\S\n]*(?:([=:])[^\S\n]*|\n|$)/uy);
    if (name === undefined) throw new StackFileError(`${file}:${number}: the line is not NAME=VALUE`);
    if (sign === undefined) {
      yield { number, name, value: undefined };
      continue;
    }
    const [all, single, double] = take(/'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"|(?!["'])[^\n]*/sy);
    if (all === undefined) throw new StackFileError(`${file}:${number}: the value of ${name} has an unclosed quote`);
    const value =
      single?.replace(/\\./gs, (pair) => (pair === "\\'" ? "'" : pair)).replace(/\$/g, "$&$&") ??
      double?.replace(/\\(0[0-3][0-7]{2}|.)/gs, unescaped) ??
      all.split(" #")[0]!.trimEnd();
    yield { number, name, value };
  }
}

function unescaped(all: string, code: string): string {
  return code.length > 1 ? String.fromCharCode(Number.parseInt(code, 8)) : (ESCAPES[code] ?? all);
}
