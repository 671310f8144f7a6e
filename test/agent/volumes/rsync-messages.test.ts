import { constants } from "node:os";
import test from "ava";
import { RsyncMessages } from "../../../src/agent/volumes/transfer/rsync-messages.js";

/** The number is 61 on Linux, and another on macOS. */
const TRUNCATED = `rsync: [sender] read errors mapping "/volume/h7": No data available (${constants.errno.ENODATA})`;
const OUT_OF_STEP = "Invalid packet at end of run (21) [sender]";
const FULL = 'rsync: [receiver] write failed on "/f" (in volume): No space left on device (28)';
const CLOSED = "rsync: connection unexpectedly closed (0 bytes received so far) [sender]";

const RUNS: readonly (readonly [title: string, lines: readonly string[], status: number, isRepeated: boolean])[] = [
  ["a file was truncated, and the ends disagree", [TRUNCATED, OUT_OF_STEP], 2, true],
  ["a file was truncated, and the run went on", [TRUNCATED], 23, false],
  ["the target's disk is full", [TRUNCATED, FULL], 12, false],
  ["the connection broke, and no file has changed", [CLOSED], 12, false],
];

for (const [title, lines, status, isRepeated] of RUNS) {
  test(`a run is ${isRepeated ? "" : "not "}repeated when ${title}`, (t) => {
    const messages = new RsyncMessages();
    for (const line of lines) messages.add(line);
    t.is(messages.isWorthRepeating(status), isRepeated);
  });
}
