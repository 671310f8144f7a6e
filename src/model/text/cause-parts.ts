/** Divides the cause of a problem, which is one line, into the parts that tsctl and the dashboard show. It is pure. */
import { clausesOf, type MessageParts, messageParts } from "./message-parts.js";

/** Begins the end of a cause that a program has printed. */
export const OUTPUT_MARK = "; output: ";

/** A rule of nftables or a quoted word of a shell may have a semicolon that ends no clause. */
const INNER_SEMICOLON = /\{[^}]*; | '[^']*; [^']*'(?: |$)/;

export interface CauseParts extends MessageParts {
  /** What the program has printed, unchanged. Empty if the cause quotes nothing. */
  readonly output: string;
}

export function causeParts(cause: string): CauseParts {
  const [text = "", ...printed] = cause.split(OUTPUT_MARK);
  const parts = INNER_SEMICOLON.test(text) ? { headline: text, details: [], hints: [] } : messageParts(text);
  return { ...parts, output: printed.join(OUTPUT_MARK) };
}

/** As `clausesOf`, for a text that may quote a rule or a command without double quotes. */
export function clausesAroundCommands(text: string): readonly string[] {
  return INNER_SEMICOLON.test(text) ? [text] : clausesOf(text);
}
