import test from "ava";
import * as fc from "fast-check";
import { AttemptLimiter } from "../../src/security/attempt-limiter.js";
import { forAll } from "../for-all.js";

function limiter(limits = { burst: 3, refillMs: 1000, addresses: 4 }) {
  const time = { now: 0 };
  return { time, attempts: new AttemptLimiter(limits, () => time.now) };
}

test("a burst of failures is allowed, then one per refill, without affecting other addresses", (t) => {
  const { time, attempts } = limiter();
  for (let i = 0; i < 3; i++) {
    t.false(attempts.isBarred("10.0.0.1:1"));
    attempts.note(`10.0.0.1:${i}`);
  }
  t.true(attempts.isBarred("10.0.0.1:99"));
  t.false(attempts.isBarred("10.0.0.2:1"));
  time.now = 999;
  t.true(attempts.isBarred("10.0.0.1:1"));
  time.now = 1000;
  t.true(attempts.take("10.0.0.1:1"));
  t.false(attempts.take("10.0.0.1:1"));
  time.now = 4000;
  for (const expected of [true, true, true, false]) t.is(attempts.take("10.0.0.1:1"), expected);
});

test("checking takes no token, and attempts while blocked do not extend the block", (t) => {
  const { time, attempts } = limiter();
  for (let i = 0; i < 10; i++) attempts.take("a");
  for (let i = 0; i < 100; i++) t.true(attempts.isBarred("a"));
  time.now = 1000;
  t.false(attempts.isBarred("a"));
});

test("tracked addresses are limited: the oldest and those with a full bucket are evicted", (t) => {
  const { time, attempts } = limiter();
  for (let i = 0; i < 10; i++) {
    attempts.note(`10.0.0.${i}`);
    t.true(attempts.size <= 4);
  }
  time.now = 1000;
  attempts.note("10.0.1.1");
  t.is(attempts.size, 1, "all others have their tries back");
});

test("failures never exceed the burst plus the refilled tokens", async (t) => {
  await forAll(t, [fc.array(fc.nat(2000), { maxLength: 100 })], (pauses) => {
    const { time, attempts } = limiter();
    let taken = 0;
    for (const pause of pauses) {
      time.now += pause;
      if (attempts.take("a")) taken++;
    }
    return taken <= 3 + time.now / 1000;
  });
});
