/** Divides the cause of a problem, which is one line, into the parts that tsctl and the dashboard show. It is pure. */
import { type MessageParts, messageParts } from "./message-parts.js";

/** Begins the end of a cause that a program has printed. */
export const OUTPUT_MARK = "; output: ";

export interface CauseParts extends MessageParts {
  /** What the program has printed, unchanged. Empty if the cause quotes nothing. */
  readonly output: string;
}

export function causeParts(cause: string): CauseParts {
  const [text = "", ...printed] = cause.split(OUTPUT_MARK);
  return { ...messageParts(text), output: printed.join(OUTPUT_MARK) };
}
