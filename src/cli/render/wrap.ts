import { displayWidth } from "./table.js";

/** Breaks a text at spaces into lines of at most a number of cells, of which all but the first are indented. A longer word keeps its line. */
export function wrap(text: string, cells: number, indent = "  "): string[] {
  const [first = "", ...words] = text.split(" ");
  const lines = [first];
  for (const word of words) {
    const longer = `${lines.at(-1)} ${word}`;
    if (displayWidth(longer) <= cells) lines[lines.length - 1] = longer;
    else lines.push(indent + word);
  }
  return lines;
}
