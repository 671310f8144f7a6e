/** Reads and writes JSON whose integers are 64 bits wide, as those of Docker's daemon are. An integer that no `number` holds exactly is a `bigint`. */
import { randomUUID } from "node:crypto";

/** The deepest nesting that is read. The API needs about ten levels, and code that walks a value needs stack for each. */
const MAX_DEPTH = 200;
/** Integers of 16 to 20 digits may be beyond 2^53 and within 2^64. */
const LONG_INTEGER = /^-?[1-9]\d{15,19}$/;
/** Node 20 has no hook for the text of a number, so wide ones pass through its JSON functions as strings with this prefix. */
const MARK = randomUUID();
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, "g");

/** @throws SyntaxError when the text is malformed or nested too deeply */
export function parseJson(text: string): unknown {
  const spans = wideIntegers(text);
  // The text itself is parsed in any case, so that errors name positions in it.
  const value: unknown = JSON.parse(text);
  if (spans.length === 0) return value;
  const parts = spans.map(
    ([start, end], at) => `${text.slice(spans[at - 1]?.[1] ?? 0, start)}"${MARK}${text.slice(start, end)}"`,
  );
  return JSON.parse(parts.join("") + text.slice(spans.at(-1)![1]), (_, one: unknown) =>
    typeof one === "string" && one.startsWith(MARK) ? BigInt(one.slice(MARK.length)) : one,
  );
}

export function jsonText(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // A replacer takes three times as long, and few values have a bigint.
    const marked = JSON.stringify(value, (_, one: unknown) => (typeof one === "bigint" ? `${MARK}${one}` : one));
    return marked.replace(MARKED, "$1");
  }
}

/** Returns the start and the end of each integer beyond 2^53. @throws SyntaxError when the text is nested too deeply */
function wideIntegers(text: string): readonly (readonly [number, number])[] {
  const spans: [number, number][] = [];
  const token = /["[\]{}]|-?\d[\d.eE+-]*/g;
  let depth = 0;
  for (let found = token.exec(text); found; found = token.exec(text)) {
    const [word] = found;
    if (word === '"') token.lastIndex = endOfString(text, token.lastIndex);
    else if (word === "[" || word === "{") depth += 1;
    else if (word === "]" || word === "}") depth -= 1;
    else if (LONG_INTEGER.test(word) && !Number.isSafeInteger(Number(word))) spans.push([found.index, token.lastIndex]);
    if (depth > MAX_DEPTH) throw new SyntaxError(`it is nested more than ${MAX_DEPTH} levels deep`);
  }
  return spans;
}

/** Returns the position after the quote that ends a string. */
function endOfString(text: string, start: number): number {
  let at = start;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at + 1;
}
