/** Lays out errors, warnings and notes: what failed in the first line, then the cause, then the commands that help. */
import { type Hint, type MessageParts, messageParts } from "../../model/text/message-parts.js";
import type { Terminal } from "../terminal.js";
import { commandLines } from "./paragraphs.js";
import { displayWidth, visible } from "./table.js";
import { wrap } from "./wrap.js";

const PROGRAM = "tsctl: ";
const INDENT = "  ";

type Screen = Pick<Terminal, "isScreen" | "columns">;

/** Prints a message of one line to standard error, with each of its clauses on a line of its own. */
export function printMessage(terminal: Screen & Pick<Terminal, "writeError">, message: string | MessageParts): void {
  terminal.writeError(messageText(message, terminal));
}

/** Lines are wrapped only on a screen, so that a search in a log finds a whole sentence. Quoted lines stay whole. */
export function messageText(message: string | MessageParts, screen: Screen): string {
  const parts = typeof message === "string" ? messageParts(message) : message;
  const first = wrap(PROGRAM + visible(parts.headline), widthOf(screen), " ".repeat(PROGRAM.length));
  return `${first.join("\n")}\n${detailsText(parts, screen)}`;
}

/** Lays out what follows the first line of a message. */
export function detailsText({ details, hints }: Omit<MessageParts, "headline">, screen: Screen): string {
  const width = widthOf(screen);
  const lines = [
    ...details.map(visible).flatMap((line) => (line.startsWith(" ") ? INDENT + line : sentenceLines(line, width))),
    ...(details.length > 0 && hints.length > 0 ? [""] : []),
    ...hintLines(hints, width),
  ];
  return lines.map((line) => `${line}\n`).join("");
}

function widthOf(screen: Screen): number {
  return screen.isScreen ? screen.columns() : Number.POSITIVE_INFINITY;
}

function sentenceLines(sentence: string, width: number): readonly string[] {
  return wrap(sentence, width - INDENT.length, "").map((line) => INDENT + line);
}

/** The commands are aligned after their purposes if all fit. Otherwise each has the line below its purpose. */
function hintLines(hints: readonly Hint[], width: number): readonly string[] {
  const longest = Math.max(0, ...hints.map(([purpose]) => purpose.length));
  const aligned = hints.map(([purpose, command]) =>
    visible(`${INDENT}${`${purpose}:`.padEnd(longest + 1)}  ${command}`),
  );
  if (aligned.every((line) => displayWidth(line) <= width)) return aligned;
  return hints.flatMap(([purpose, command]) => [
    ...sentenceLines(visible(`${purpose}:`), width),
    ...commandLines(command, INDENT.repeat(2), width),
  ]);
}
