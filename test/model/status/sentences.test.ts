/** The sentences are those that released versions and Docker have stored, so this table never changes with the writers. */
import test from "ava";
import { splitOutput } from "../../../src/model/status/program-output.js";

// biome-ignore format: a table
const CASES: readonly (readonly [read: (sentence: string) => unknown, sentence: string, meaning: unknown])[] = [
  [splitOutput, "the check exited with status 1: a: exited with status 2: b", { text: "the check exited with status 1", output: "a: exited with status 2: b" }],
  [splitOutput, "the dump command wrote nothing to its standard output: a", { text: "the dump command wrote nothing to its standard output", output: "a" }],
  [splitOutput, "image a cannot be pulled: no such host", { text: "image a cannot be pulled: no such host" }],
];

for (const [read, sentence, meaning] of CASES) {
  test(`${read.name || "a reader"} understands: ${sentence}`, (t) => void t.deepEqual(read(sentence), meaning));
}
