import test from "ava";
import { readUpdate, readUpdateFailure } from "../../../src/model/status/update-report.js";
import { describeUpdate, describeUpdateFailure } from "../../../src/model/status/update-wording.js";

const BY_NAME = { taskId: (id: string): string => (id === "abc" ? "web.2" : id) };
const PAUSED = "the update of service web is paused";

/** What a leader stores, and what people read. */
const FAILURES: readonly (readonly [stored: string, shown: string])[] = [
  [
    `${PAUSED}: update paused after no progress for 10s: task abc fails its route check: it answers 500 at http://a.test/`,
    `${PAUSED}; the task web.2 answers 500 at http://a.test/; the update counts as failed, because it made no progress for 10s`,
  ],
  [
    `${PAUSED}: update paused due to failure or early termination of task abc; there is no previous spec to roll back to`,
    `${PAUSED}; the task web.2 failed or exited early; there is no previous spec to roll back to`,
  ],
  [
    `${PAUSED}: update paused because pre-start step 1 of 2 failed: exit 3; see "service logs a"; there is no previous spec to roll back to`,
    `${PAUSED}; the pre-start step 1 of 2 failed: exit 3; there is no previous spec to roll back to; to see the step's log, run "tsctl service logs a"`,
  ],
  [
    `${PAUSED}: update paused because db.1 has not handed over, and keeps running: pre_stop hook 1 exited with status 3`,
    `${PAUSED}; the task db.1 has not handed over, and keeps running: pre_stop hook 1 exited with status 3`,
  ],
  [`${PAUSED}: update paused for an unknown reason`, `${PAUSED}; update paused for an unknown reason`],
  [
    "the update of service web failed and was rolled back: rollback completed",
    "the update of service web failed and was rolled back",
  ],
  ["service web was removed", "service web was removed"],
];

for (const [message, shown] of FAILURES) {
  test(`people read "${shown}"`, (t) => {
    t.is(describeUpdateFailure(readUpdateFailure({ message, report: undefined }), BY_NAME), shown);
  });
}

test("an update says what it waits for, and the edits reach what it quotes", (t) => {
  const report = readUpdate({ message: "update in progress; waiting, because task abc is preparing (no secret)" });
  t.is(
    describeUpdate(report, { ...BY_NAME, quote: (text) => text.replace("secret", "(hidden)") }),
    "update in progress; waiting, because the task web.2 is still in the state preparing: no (hidden)",
  );
});
