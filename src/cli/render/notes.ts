import type { Terminal } from "../terminal.js";
import { visible } from "./table.js";
import { wrap } from "./wrap.js";

/** Prints remarks that are no warnings to standard error. On a screen they are broken between words. */
export function printNotes(terminal: Terminal, notes: readonly string[]): void {
  const width = terminal.isScreen ? terminal.columns() : Number.POSITIVE_INFINITY;
  for (const note of notes) terminal.writeError(`${wrap(visible(note), width).join("\n")}\n`);
}
