import type { Terminal } from "../terminal.js";
import { visible } from "./table.js";

/** Prints warnings to standard error, one on a line. */
export function printWarnings(terminal: Terminal, warnings: readonly string[]): void {
  for (const text of warnings) terminal.writeError(`tsctl: warning: ${visible(text)}\n`);
}
