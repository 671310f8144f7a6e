import { displayWidth } from "./table.js";

/** A quoted command of tsctl with the punctuation after it, or else a word, which may be empty. */
const PIECE = /(?<=^| )(?:"tsctl [^"]*"[^ ]*|[^ ]*)/g;

/**
 * Breaks a text at spaces into lines of at most a number of cells, of which all but the first are indented. A longer
 * word keeps its line. A quoted command of tsctl stays on one line if it fits, so that it can be copied.
 */
export function wrap(text: string, cells: number, indent = "  "): string[] {
  const [first = "", ...words] = (text.match(PIECE) ?? []).flatMap((piece) =>
    displayWidth(indent + piece) <= cells ? piece : piece.split(" "),
  );
  const lines = [first];
  for (const word of words) {
    const longer = `${lines.at(-1)} ${word}`;
    if (displayWidth(longer) <= cells) lines[lines.length - 1] = longer;
    else lines.push(indent + word);
  }
  return lines;
}
