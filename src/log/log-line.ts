/** Makes any text safe as one line of a log: names, labels and the errors of tasks come from users. */
import { plainConnectionError } from "./connection-error.js";

/** C0, DEL and C1, the line and paragraph separators, and the controls that reorder bidirectional text. */
const CONTROL_CHARACTERS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
/** The journal splits a line at 48 KiB and reads a new priority from the rest. This many UTF-16 units take at most 36 KB. */
const MAX_LENGTH = 12_000;

/** Joins the lines of a text with spaces, escapes other control characters as `\x1b` or `\u202e`, and truncates a very long text. */
export function logLine(text: string): string {
  const plain = plainConnectionError(text);
  const lines = plain.split("\n");
  const joined = lines.length === 1 ? plain : lines.flatMap((line) => line.trim() || []).join(" ");
  const escaped = joined.replace(CONTROL_CHARACTERS, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return code.length <= 2 ? `\\x${code.padStart(2, "0")}` : `\\u${code.padStart(4, "0")}`;
  });
  return escaped.length > MAX_LENGTH ? `${escaped.slice(0, MAX_LENGTH)} (truncated)` : escaped;
}
