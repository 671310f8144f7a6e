/** Breaks sentences and commands into the lines of a page. The module is pure. */
import { displayWidth, visible } from "./table.js";
import { wrap } from "./wrap.js";

export const WIDTH = 80;

/**
 * Breaks a command with backslashes, so that it can still be pasted. A quoted word stays whole, and is indented less if
 * it fits only then.
 */
export function commandLines(command: string, prefix = "  ", width = WIDTH): readonly string[] {
  const [first = "", ...words] = visible(command).match(/(?:'[^']*'|"[^"]*"|\\.|\S)+/g) ?? [];
  const lines = [prefix + first];
  for (const [at, word] of words.entries()) {
    const longer = `${lines.at(-1)} ${word}`;
    const room = at === words.length - 1 ? width : width - 2;
    const spare = room - displayWidth(word);
    const margin = " ".repeat(spare < 0 ? prefix.length + 2 : Math.min(prefix.length + 2, spare));
    if (displayWidth(longer) <= room) lines[lines.length - 1] = longer;
    else lines.splice(-1, 1, `${lines.at(-1)} \\`, margin + word);
  }
  return lines;
}

export function wrapped(text: string, width = WIDTH): readonly string[] {
  return wrap(visible(text), width).flatMap((line) => pieces(line, width));
}

/** Wraps a text after a prefix, below which the further lines are blank. */
export function indented(text: string, prefix: string, width = WIDTH): readonly string[] {
  const cells = width - displayWidth(prefix);
  return wrap(visible(text), cells, "")
    .flatMap((line) => pieces(line, cells))
    .map((line, at) => (at === 0 ? prefix : " ".repeat(displayWidth(prefix))) + line);
}

/** Breaks a text anywhere into pieces of at most a number of cells. */
export function pieces(text: string, cells: number): readonly string[] {
  const result = [""];
  let used = 0;
  for (const character of text) {
    const width = displayWidth(character);
    if (used + width > cells) {
      result.push("");
      used = 0;
    }
    result[result.length - 1] += character;
    used += width;
  }
  return result;
}
