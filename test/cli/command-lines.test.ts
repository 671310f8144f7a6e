/** Tests how a command is broken into lines that can be pasted. */
import test from "ava";
import { commandLines } from "../../src/cli/render/paragraphs.js";
import { wrap } from "../../src/cli/render/wrap.js";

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

for (const [title, text, lines] of [
  [
    "a command in a sentence moves to the next line as a whole",
    'Run it with "tsctl node ls", too.',
    ["Run it with", '  "tsctl node ls",', "  too."],
  ],
  [
    "a command that is longer than a line is wrapped like other words",
    'Run "tsctl service update --force web".',
    ['Run "tsctl service', "  update --force", '  web".'],
  ],
  ["a sentence keeps its spaces", ' a  "tsctl ps" ', [' a  "tsctl ps" ']],
] as const) {
  test(title, (t) => t.deepEqual(wrap(text, 20), [...lines]));
}
