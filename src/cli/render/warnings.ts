import type { Terminal } from "../terminal.js";
import { printMessage } from "./message.js";
import { withPlainClosure } from "./plain-closure.js";
import { withPlainWait } from "./plain-wait.js";

export const WARNING = "tsctl: warning: ";

/** Prints warnings to standard error, laid out like errors. */
export function printWarnings(terminal: Terminal, warnings: readonly string[]): void {
  for (const text of warnings) printMessage(terminal, `warning: ${withPlainClosure(withPlainWait(text))}`);
}
