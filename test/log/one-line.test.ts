import test from "ava";
import { oneLine } from "../../src/log/one-line.js";

const CASES: readonly (readonly [what: string, text: string, line: string])[] = [
  ["a line of the greatest length is kept", "grüß dich!", "grüß dich!"],
  ["line breaks and runs of spaces become one space", " a\r\n\tb   c\n", "a b c"],
  ["terminal controls are removed", "a\u001b[2J\u009bb", "a [2J b"],
  ["controls of the writing direction are removed", "a\u202eb", "a b"],
  ["half of a surrogate pair is removed", "a\ud83db", "a b"],
  ["a long line is cut", "0123456789a", "012345678…"],
  ["a cut splits no character", "01234567😀😀", "01234567…"],
];

for (const [what, text, line] of CASES) {
  test(what, (t) => {
    t.is(oneLine(text, 10), line);
  });
}
