/** Reads and writes JSON whose integers are 64 bits wide, as those of Docker's daemon are. An integer that no `number` holds exactly is a `bigint`. */

/** The deepest nesting that is read. The API needs about ten levels, and code that walks a value needs stack for each. */
const MAX_DEPTH = 200;
/** Integers of 16 to 20 digits may be beyond 2^53 and within 2^64. */
const LONG_INTEGER = /^-?[1-9]\d{15,19}$/;

/** @throws SyntaxError when the text is malformed or nested too deeply */
export function parseJson(text: string): unknown {
  if (!hasWideInteger(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = "" }) => (isWide(source) ? BigInt(source) : value));
}

export function jsonText(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // A replacer takes three times as long, and few values have a bigint.
    return JSON.stringify(value, (_, one: unknown) => (typeof one === "bigint" ? JSON.rawJSON(`${one}`) : one));
  }
}

function isWide(word: string): boolean {
  return LONG_INTEGER.test(word) && !Number.isSafeInteger(Number(word));
}

/** Whether the text has an integer beyond 2^53. @throws SyntaxError when the text is nested too deeply */
function hasWideInteger(text: string): boolean {
  let isFound = false;
  const token = /["[\]{}]|-?\d[\d.eE+-]*/g;
  let depth = 0;
  for (let found = token.exec(text); found; found = token.exec(text)) {
    const [word] = found;
    if (word === '"') token.lastIndex = endOfString(text, token.lastIndex);
    else if (word === "[" || word === "{") depth += 1;
    else if (word === "]" || word === "}") depth -= 1;
    else isFound ||= isWide(word);
    if (depth > MAX_DEPTH) throw new SyntaxError(`it is nested more than ${MAX_DEPTH} levels deep`);
  }
  return isFound;
}

/** Returns the position after the quote that ends a string. */
function endOfString(text: string, start: number): number {
  let at = start;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at + 1;
}
