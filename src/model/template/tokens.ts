/** Splits a template into tokens, as Go's text/template does. */
import { TemplateError } from "./syntax.js";

export type TokenKind =
  "text" | "end of action" | "string" | "number" | "variable" | "field" | "word" | "mark" | "end of template";

export interface Token {
  readonly kind: TokenKind;
  /** The token as it was written; the value of a text or a string, and the name of a field. */
  readonly text: string;
  readonly at: number;
  /** Whether there is white space before the token: `.A.B` is one operand, `.A .B` are two. */
  readonly isApart: boolean;
}

const WHITESPACE = " \t\r\n";
const TRIM_LEFT = /[ \t\r\n]*/y;
const COMMENT = /\/\*.*?\*\//sy;
const SPACE = /[ \t\r\n]+/y;
const CLOSE = /[ \t\r\n]-\}\}|\}\}/y;
const NUMBER = /[+-]?(?:0[xX][\da-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|(?:\d[\d_]*\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)/y;
const PATTERNS: readonly (readonly [TokenKind, RegExp])[] = [
  ["string", /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|`[^`]*`/y],
  ["number", NUMBER],
  ["variable", /\$[\p{L}\p{N}_]*/uy],
  ["field", /\.[\p{L}_][\p{L}\p{N}_]*/uy],
  ["word", /[\p{L}_][\p{L}\p{N}_]*/uy],
  ["mark", /:=|[=|(),.]/y],
];

/** Splits a template into tokens. @throws TemplateError */
export function tokenize(template: string): readonly Token[] {
  const tokens: Token[] = [];
  let at = 0;
  let trims = false;
  for (;;) {
    if (trims) at += match(TRIM_LEFT, template, at)!.length;
    const open = template.indexOf("{{", at);
    const text = template.slice(at, open < 0 ? undefined : open);
    const trimsBefore = open >= 0 && /^-[ \t\r\n]/.test(template.slice(open + 2, open + 4));
    const kept = trimsBefore ? trimEnd(text) : text;
    if (kept !== "") tokens.push({ kind: "text", text: kept, at, isApart: false });
    if (open < 0) break;
    ({ at, trims } = readAction(template, open, open + (trimsBefore ? 4 : 2), tokens));
  }
  tokens.push({ kind: "end of template", text: "", at: template.length, isApart: false });
  return tokens;
}

/** Reads one action. @returns where the text after the action begins, and whether white space is trimmed from its start */
function readAction(template: string, open: number, start: number, tokens: Token[]) {
  const fail = (reason: string, at: number): never => {
    throw new TemplateError(reason, at, true);
  };
  const comment = match(COMMENT, template, start);
  let at = start + (comment?.length ?? 0);
  for (let isApart = false; ;) {
    const close = match(CLOSE, template, at);
    if (close !== undefined) {
      if (comment === undefined) tokens.push({ kind: "end of action", text: "}}", at, isApart });
      return { at: at + close.length, trims: close.length > 2 };
    }
    if (comment !== undefined) fail("a comment must be alone between its braces", start);
    const space = match(SPACE, template, at);
    if (space !== undefined) {
      at += space.length;
      isApart = true;
      // The last white space belongs to a closing `-}}`.
      if (match(CLOSE, template, at - 1) !== undefined) at--;
      continue;
    }
    if (at >= template.length) fail("unclosed {{", open);
    const found = PATTERNS.map(([kind, pattern]) => [kind, match(pattern, template, at)] as const);
    const [kind, word] = found.find(([, text]) => text !== undefined) ?? fail(unreadable(template, at), at);
    tokens.push({ kind, text: tokenValue(kind, word!, at), at, isApart });
    at += word!.length;
    isApart = false;
  }
}

/** Trims white space by hand: a regular expression would scan each run of white space again from each of its characters. */
function trimEnd(text: string): string {
  let end = text.length;
  while (end > 0 && WHITESPACE.includes(text[end - 1]!)) end--;
  return text.slice(0, end);
}

function match(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(text)?.[0];
}

function unreadable(template: string, at: number): string {
  const character = String.fromCodePoint(template.codePointAt(at)!);
  if (character === "'") return "strings must be in double quotes, not single quotes";
  return '"`'.includes(character) ? `unterminated string: missing closing ${character}` : `unexpected ${character}`;
}

function tokenValue(kind: TokenKind, word: string, at: number): string {
  if (kind === "field") return word.slice(1);
  if (kind !== "string") return word;
  return word.startsWith("`") ? word.slice(1, -1).replaceAll("\r", "") : unquote(word.slice(1, -1), at);
}

const ESCAPE = /\\(?:x([\da-fA-F]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|([0-7]{3})|(.))/gu;
const LETTERS: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
  '"': '"',
};

function unquote(text: string, at: number): string {
  return text.replace(ESCAPE, (whole, hex, short, long, octal, letter: string | undefined) => {
    const byte = hex !== undefined ? Number.parseInt(hex, 16) : octal !== undefined ? Number.parseInt(octal, 8) : -1;
    if (byte >= 0 && byte <= 0xff) return String.fromCharCode(byte);
    const code = Number.parseInt(short ?? long ?? "", 16);
    if (code <= 0x10ffff) return String.fromCodePoint(code);
    const plain = letter !== undefined && Object.hasOwn(LETTERS, letter) ? LETTERS[letter] : undefined;
    if (plain === undefined) throw new TemplateError(`invalid escape sequence ${whole} in a string`, at, true);
    return plain;
  });
}
