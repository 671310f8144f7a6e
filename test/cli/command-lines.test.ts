/** Tests how a command is broken into lines that can be pasted. */
import test from "ava";
import { commandLines } from "../../src/cli/render/paragraphs.js";

const quoted = (cells: number): string => `'${"a ".repeat(cells).slice(0, cells - 2)}'`;

for (const [title, cells, margin] of [
  ["a word that fits is indented below the command", 20, 10],
  ["a quoted word that fits only further left is indented less", 26, 4],
  ["a quoted word that fits nowhere keeps its place", 31, 10],
] as const) {
  test(title, (t) => {
    const word = quoted(cells);
    t.deepEqual(commandLines(`ssh host1 ${word}`, "  Next: ", 30), ["  Next: ssh host1 \\", " ".repeat(margin) + word]);
  });
}
