import test from "ava";
import { DeadlineTimer } from "../../src/async/deadline-timer.js";
import { ManualClock } from "../manager/manual-clock.js";

const HOUR_MS = 3_600_000;

function world() {
  const clock = new ManualClock(0);
  const calls: { readonly nowMs: number; readonly lateMs: number }[] = [];
  const timer = new DeadlineTimer(clock, (nowMs, lateMs) => calls.push({ nowMs, lateMs }));
  return { clock, timer, calls };
}

test("the last deadline that was set counts, and one timer of the clock serves them all", (t) => {
  const { clock, timer, calls } = world();
  timer.set(500);
  timer.set(100);
  timer.set(100);
  timer.set(300);
  t.is(clock.pending, 1);
  clock.advance(299);
  t.deepEqual(calls, []);
  clock.advance(1);
  t.deepEqual(calls, [{ nowMs: 300, lateMs: 0 }]);
  t.is(clock.pending, 0);
});

test("the same deadline can be set again after it has passed, and after a stop", (t) => {
  const { clock, timer, calls } = world();
  timer.set(100);
  clock.advance(100);
  timer.set(100);
  clock.advance(0);
  timer.set(200);
  timer.stop();
  t.is(clock.pending, 0);
  timer.set(200);
  timer.set(undefined);
  t.is(clock.pending, 0);
  timer.set(200);
  clock.advance(100);
  t.deepEqual(
    calls.map(({ nowMs }) => nowMs),
    [100, 100, 200],
  );
});

test("the action hears how late it is called after the machine was suspended", (t) => {
  const { clock, timer, calls } = world();
  timer.set(1000);
  clock.sleep(61_000);
  t.deepEqual(calls, [{ nowMs: 61_000, lateMs: 60_000 }]);
});

test("a sleep of many hours is interrupted each hour, so that a clock that was set is noticed", (t) => {
  const { clock, timer, calls } = world();
  timer.set(30 * 24 * HOUR_MS);
  clock.advance(HOUR_MS);
  t.deepEqual(calls, [{ nowMs: HOUR_MS, lateMs: 0 }]);
});
