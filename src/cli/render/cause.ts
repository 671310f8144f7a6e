/** Lays out the cause of a problem: each clause begins a line, and commands can be copied. The module is pure. */
import { causeParts } from "../../model/text/cause-parts.js";
import { commandLines, indented, WIDTH } from "./paragraphs.js";

const CAUSE = "  Cause: ";
export const NEXT = "  Next:  ";

/** Puts all clauses in one column after a label. */
export function causeLines(cause: string, width = WIDTH): readonly string[] {
  const first = indented(firstSentence(cause), CAUSE, width);
  return [...first, ...furtherLines(cause, " ".repeat(CAUSE.length), width)];
}

export function firstSentence(cause: string): string {
  return causeParts(cause).headline.replace(/(?<![.?])$/, ".");
}

/** Lays out what follows the first clause. */
export function furtherLines(cause: string, margin: string, width = WIDTH): readonly string[] {
  const { details, hints, output } = causeParts(cause);
  return [
    ...details.flatMap((sentence) => indented(sentence, margin, width)),
    ...hints.flatMap(([purpose, command]) => [
      ...indented(`${purpose}:`, margin, width),
      ...commandLines(command, `${margin}  `, width),
    ]),
    ...(output === "" ? [] : indented(output, "  Output: ", width)),
  ];
}
