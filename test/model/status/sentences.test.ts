/** The sentences are those that released versions and Docker have stored, so this table never changes with the writers. */
import test from "ava";
import { splitOutput } from "../../../src/model/status/program-output.js";
import * as sentences from "../../../src/model/status/sentences.js";

// biome-ignore format: a table
const CASES: readonly (readonly [read: (sentence: string) => unknown, sentence: string, meaning: unknown])[] = [
  [sentences.readFailedTask, "update paused due to failure or early termination of task abc; see its log", "abc"],
  [sentences.readHold, "volume data is on node h1, which was removed: release it", { volume: "data", taskId: undefined, hostname: "h1", isNodeRemoved: true, isPassing: false }],
  [sentences.readHold, "waits for task abc to stop", { volume: undefined, taskId: "abc", hostname: undefined, isNodeRemoved: false, isPassing: true }],
  [sentences.readShortage, "no available IP addresses in network back (10.0.0.0/29)", { network: "back", isOfPort: false }],
  [(err) => [...sentences.readRefusal(err).filters], "no suitable node (insufficient resources on 2 nodes; host-mode port already in use on 1 node)", ["hostPort", "resources"]],
  [sentences.readClosedReason, 'there is no policy a: create it with "tsctl ingress policy set a"', { text: "there is no policy a", command: "tsctl ingress policy set a" }],
  [splitOutput, "the check exited with status 1: a: exited with status 2: b", { text: "the check exited with status 1", output: "a: exited with status 2: b" }],
  [splitOutput, "the dump command wrote nothing to its standard output: a", { text: "the dump command wrote nothing to its standard output", output: "a" }],
  [splitOutput, "image a cannot be pulled: no such host", { text: "image a cannot be pulled: no such host" }],
];

for (const [read, sentence, meaning] of CASES) {
  test(`${read.name || "a reader"} understands: ${sentence}`, (t) => void t.deepEqual(read(sentence), meaning));
}
