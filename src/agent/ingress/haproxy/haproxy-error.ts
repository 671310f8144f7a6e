/** HAProxy cannot be used, does not answer, or has refused something. The message is one line. */
export class HaproxyError extends Error {
  override readonly name = "HaproxyError";
}

const MAX_LINE_LENGTH = 300;

/** Turns what HAProxy has printed into one short line of printable characters. */
export function oneLine(text: string): string {
  const line = text.replace(/[^\x21-\x7e]+/g, " ").trim();
  return line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH - 1)}…` : line;
}
