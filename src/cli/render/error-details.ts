import type { DetailedError } from "../failure.js";
import type { Terminal } from "../terminal.js";
import { visible } from "./table.js";
import { wrap } from "./wrap.js";

const INDENT = "  ";

/** Lays out what follows the first line of an error. Quoted lines and commands are never broken. */
export function detailsText({ details, hints }: DetailedError, terminal: Terminal): string {
  const cells = terminal.isScreen ? terminal.columns() - INDENT.length : Number.POSITIVE_INFINITY;
  const lines = details.map(visible).flatMap((line) => (line.startsWith(" ") ? line : wrap(line, cells, "")));
  const width = Math.max(0, ...hints.map(([purpose]) => purpose.length));
  const commands = hints.map(([purpose, command]) => visible(`${`${purpose}:`.padEnd(width + 1)}  ${command}`));
  return [lines, commands]
    .filter((block) => block.length > 0)
    .map((block) => block.map((line) => `${INDENT}${line}\n`).join(""))
    .join("\n");
}
