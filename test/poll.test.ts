/** A wait that runs out of time must fail, and say why: every test that polls relies on it. */
import test from "ava";
import { until, untilSeen } from "../scripts/fabric/poll.js";

const AT_ONCE = { limitMs: 0 };

function refuse(): boolean {
  throw new Error("no leader");
}

test("a wait in vain says what it waited for, and what it found", async (t) => {
  const queue = [1];
  const isEmpty = () => queue.length === 0;
  await t.throwsAsync(until(isEmpty, AT_ONCE), { message: /queue\.length === 0: not within 0 s$/ });
  await t.throwsAsync(until("a write", refuse, { ...AT_ONCE, tolerates: () => true, explain: () => "the log" }), {
    message: "a write: not within 0 s\nthe log\nError: no leader",
  });
  await t.throwsAsync(
    untilSeen("no entry", () => queue, isEmpty, AT_ONCE),
    { message: /\nlast seen: \[ 1 \]$/ },
  );
});

test("an error that is not tolerated ends the wait", async (t) => {
  await t.throwsAsync(until(refuse), { message: "no leader" });
});
