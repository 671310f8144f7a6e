import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { everyTick, untilTick } from "../../src/async/shared-tick.js";
import { pause } from "../../src/async/timeout.js";

test("timers end just after the next multiple of their intervals, whenever they were set", (t) => {
  t.is(1234.5 + untilTick(250, 1234.5), 1251.5);
  t.is(1999 + untilTick(250, 1999), 2001);
  t.is(1001 + untilTick(1000, 1001), 2001);
  t.is(0 + untilTick(2000, 0), 2001);
});

test("work is repeated until it is ended, also from within", async (t) => {
  let calls = 0;
  const stop = everyTick(1, () => ++calls === 3 && stop());
  await until("three calls were made", () => calls >= 3);
  // A timer that was set later for a longer time fires after any that is left.
  await pause(5);
  t.is(calls, 3);
});
