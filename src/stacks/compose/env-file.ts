/** Reads files with a variable in each line. Messages name lines and variables, never values, which may be secrets. */
import { decodeText } from "../../model/text/decode.js";
import { type Assignment, assignmentsOf } from "./meaning/dotenv.js";
import { StackFileError } from "./node.js";
import { VariableError, type Variables } from "./variables.js";
import { shortList } from "./warnings.js";

interface Line {
  readonly number: number;
  readonly name: string;
  /** The text after the `=`; undefined without one. */
  readonly value: string | undefined;
}

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };
/** The maximum number of lines of a quoted value: enough for a chain of certificates. */
const MAX_QUOTATION = 1000;
const MAX_FILE_GROWTH = 16 * 2 ** 20;
const QUOTED = /^(?:'([^']*)'|"((?:\\[\s\S]|[^"\\])*)")[ \t]*(?:#.*)?$/;

/**
 * Reads a `.env` file as Compose does: quotes are no part of a value, ` #` begins a comment, and variables are filled in, also those of earlier lines.
 * @param earlier the variables of the files before this one
 * @throws StackFileError
 */
export function readDotenv(
  bytes: Uint8Array,
  file: string,
  variables: Variables,
  earlier: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const found: Record<string, string> = {};
  const all = variables.meaning ? assignmentsOf(textOf(bytes, file), file) : linesOf(bytes, file).map(withoutQuotes);
  const known: Record<string, string> = { ...earlier };
  const withKnown = variables.withDefaults(known);
  let length = 0;
  for (const { number, name, value } of all) {
    try {
      const filled = value?.includes("$") ? withKnown.fill(value) : value;
      const own = filled ?? (variables.meaning && variables.ofBareName(name));
      if (own === undefined) continue;
      found[name] = own;
      known[name] = own;
      length += own.length;
      if (length > bytes.length + MAX_FILE_GROWTH)
        throw new VariableError(
          "makes the file grow by more than 16 MiB when variables are filled in; shorten their values",
        );
    } catch (error) {
      if (error instanceof VariableError) throw new StackFileError(`${file}:${number}: ${name} ${error.message}`);
      throw error;
    }
  }
  return found;
}

function withoutQuotes(line: Line): Assignment {
  const quoted = QUOTED.exec(line.value ?? "");
  if (!quoted) return { ...line, value: line.value?.replace(/(?:^|\s+)#.*$/, "").trim() };
  return { ...line, value: quoted[1]?.replace(/\$/g, "$&$&") ?? unescaped(quoted) };
}

/**
 * Reads an `env_file` of a service as `docker stack` does: a value is everything after the `=`, with its dollars. Only quotes around the whole value are
 * left out, as Compose does.
 * @param warn is called for what Docker or Compose would have read differently
 * @returns the variables; one without a value in the file has that of the process, or is left out
 * @throws StackFileError
 */
export function readServiceEnv(
  bytes: Uint8Array,
  { file, isRaw, variables }: { readonly file: string; readonly isRaw: boolean; readonly variables: Variables },
  warn: (text: string) => void,
): Map<string, string> {
  const found = new Map<string, string>();
  const quotedNames: string[] = [];
  const commented: string[] = [];
  for (const { name, value = variables.ofBareName(name) } of linesOf(bytes, file, isRaw)) {
    if (value === undefined) continue;
    const quoted = isRaw ? null : QUOTED.exec(value);
    if (quoted) quotedNames.push(name);
    else if (!isRaw && /\s#/.test(value)) commented.push(name);
    found.set(name, quoted ? unescaped(quoted) : value);
  }
  if (quotedNames.length > 0) {
    warn(
      `${file}: quotes are removed from the value of ${shortList(quotedNames)}; to keep the quotes, add "format: raw" to this env_file`,
    );
  }
  if (commented.length > 0)
    warn(
      `${file}: the # and what follows are part of the value of ${shortList(commented)}; if that is a comment, move it to a line of its own`,
    );
  return found;
}

/** Returns the value within quotes. Only double ones have escapes. */
function unescaped([, single, double = ""]: RegExpExecArray): string {
  if (single !== undefined) return single;
  return double.replace(/\\([\s\S])/g, (all, letter: string) => {
    if (Object.hasOwn(ESCAPES, letter)) return ESCAPES[letter]!;
    return letter === '"' || letter === "\\" ? letter : all;
  });
}

function textOf(bytes: Uint8Array, file: string): string {
  const decoded = decodeText(bytes);
  if ("badLine" in decoded) {
    throw new StackFileError(
      `${file}:${decoded.badLine}: the line is neither UTF-8 nor UTF-16; save the file as UTF-8`,
    );
  }
  return decoded.text;
}

/** Splits an env file into assignments; a quoted value may span lines. @param isRaw whether quotes have no meaning, so that each line is one variable */
function linesOf(bytes: Uint8Array, file: string, isRaw = false): readonly Line[] {
  const lines = textOf(bytes, file).split(/\r\n|\n|\r/);
  const found: Line[] = [];
  for (let at = 0; at < lines.length; at++) {
    const number = at + 1;
    const text = lines[at]!.trimStart();
    if (text === "" || text.startsWith("#")) continue;
    const equals = text.indexOf("=");
    // Files that are also sourced by shells have `export` before the name.
    const name = (equals < 0 ? text : text.slice(0, equals)).replace(/^export\s+/, "").trimEnd();
    if (name === "" || /[\s\0]/.test(name)) throw new StackFileError(`${file}:${number}: the line is not NAME=VALUE`);
    let value = equals < 0 ? undefined : text.slice(equals + 1);
    const quote = isRaw ? undefined : /^\s*(["'])/.exec(value ?? "")?.[1];
    if (value !== undefined && quote !== undefined) {
      // A quotation may continue in the next lines; one that never ends is an ordinary character.
      const end = endOfQuotation(lines, at, value.trimStart(), quote);
      if (end !== undefined) value = [value.trimStart(), ...lines.slice(at + 1, end + 1)].join("\n");
      at = end ?? at;
    }
    found.push({ number, name, value });
  }
  return found;
}

/** Returns the index of the line in which a quotation ends; undefined when it never does, or when more than a comment follows. */
function endOfQuotation(lines: readonly string[], from: number, first: string, quote: string): number | undefined {
  const last = Math.min(lines.length, from + MAX_QUOTATION);
  for (let at = from; at < last; at++) {
    const text = at === from ? first.slice(1) : lines[at]!;
    // A backslash keeps the character after it from ending the quotation.
    const rest = quote === "'" ? text : text.replace(/\\./g, "  ");
    const end = rest.indexOf(quote);
    if (end >= 0) return /^[ \t]*(?:#.*)?$/.test(rest.slice(end + 1)) ? at : undefined;
  }
  return undefined;
}
