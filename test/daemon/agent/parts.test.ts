/** Starts and stops the real parts of the agent, with a failure in each of them. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { execa } from "execa";
import { BUILD } from "../../../src/host/installation.js";
import type { Trials } from "./trials.js";

let trials: Trials;

test.before(async () => {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-parts-"));
  const folders = ["state", "run"].map((name) => join(folder, name));
  for (const one of folders) mkdirSync(one);
  const program = [process.execPath, `${BUILD}/test/daemon/agent/trials.js`, ...folders];
  const inNamespace = ["--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...program];
  try {
    // The program has to end by itself.
    trials = JSON.parse((await execa("unshare", inNamespace, { timeout: 900_000 })).stdout) as Trials;
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("whichever part fails to start, all are stopped in reverse order, and nothing is left running", (t) => {
  const stopped = trials.names.toReversed();
  t.deepEqual(
    trials.failedStarts.map(({ log, ...outcome }) => outcome),
    trials.names.map((name) => ({ error: `${name} has failed`, stopped, left: [] })),
  );
});

test("when a part cannot be made, the others are stopped although none has started", (t) => {
  t.like(trials.failedMaking, { error: "broken has failed", stopped: trials.names.toReversed() });
  t.deepEqual(trials.failedMaking.left, []);
  t.notRegex(trials.failedMaking.log.join("\n"), /cannot stop/);
  t.false(trials.isRecordReplaced);
});

test("a part that fails to stop is named, and the others are stopped", (t) => {
  t.like(trials.failedStop, { error: "broken has failed", stopped: ["broken", ...trials.names.toReversed()] });
  t.deepEqual(trials.failedStop.left, []);
  t.true(trials.failedStop.log.includes(`cannot stop the agent's part "broken": broken has failed`));
});

test("a part that leaves a timer behind is found", (t) => {
  t.true(trials.leaking.left.some((one) => one.includes("setInterval")));
});

test("one file and one line add a part that starts, answers, reports and stops", (t) => {
  const { error, log } = trials.greeted;
  t.is(error, undefined);
  t.deepEqual(
    log.filter((line) => line.includes("greeter")),
    ["the greeter starts", "the greeter stops"],
  );
  t.is(trials.answers[0], "host1 greets you");
  t.true(trials.answers.includes("the greeter has seen 0 tasks"));
});
