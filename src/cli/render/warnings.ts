import type { Terminal } from "../terminal.js";
import { visible } from "./table.js";

export const WARNING = "tsctl: warning: ";

/** Prints warnings to standard error, one on a line. */
export function printWarnings(terminal: Terminal, warnings: readonly string[]): void {
  for (const text of warnings) terminal.writeError(`${WARNING}${visible(text)}\n`);
}
