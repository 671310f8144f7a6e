import test from "ava";
import * as fc from "fast-check";
import { TimerQueue } from "../../src/async/timer-queue.js";
import { forAll } from "../for-all.js";

test("timers fire in order, and setting a key again replaces its timer", (t) => {
  const timers = new TimerQueue<string, string>();
  timers.set("a", 30, "a");
  timers.set("b", 10, "b");
  timers.set("c", 20, "c");
  timers.set("b", 40, "b later");
  t.is(timers.nextMs, 20);
  t.deepEqual(timers.take(35), ["c", "a"]);
  t.is(timers.nextMs, 40);
  t.deepEqual(timers.take(40), ["b later"]);
  t.is(timers.nextMs, undefined);
});

test("a deleted timer does not fire, and can be set again", (t) => {
  const timers = new TimerQueue<number, string>();
  timers.set(1, 10, "a");
  timers.set(2, 20, "b");
  t.true(timers.delete(1));
  t.false(timers.delete(1));
  t.deepEqual([timers.has(1), timers.has(2)], [false, true]);
  t.is(timers.nextMs, 20);
  timers.set(1, 10, "a again");
  t.deepEqual(timers.take(20), ["a again", "b"]);
  t.is(timers.nextMs, undefined);
});

test("timers do what a sorted list does", async (t) => {
  const command = fc.oneof(
    fc.record({ deleted: fc.constantFrom("a", "b", "c") }),
    fc.record({ name: fc.constantFrom("a", "b", "c", "d", "e", "f"), atMs: fc.nat(50) }),
    fc.record({ untilMs: fc.nat(50) }),
  );
  await forAll(t, [fc.array(command, { maxLength: 60 })], (commands) => {
    const timers = new TimerQueue<string, string>();
    const model = new Map<string, number>();
    for (const one of commands) {
      if ("deleted" in one) {
        if (timers.delete(one.deleted) !== model.delete(one.deleted)) return false;
        continue;
      }
      if ("name" in one) {
        timers.set(one.name, one.atMs, one.name);
        model.set(one.name, one.atMs);
        continue;
      }
      const due = [...model].filter(([, atMs]) => atMs <= one.untilMs);
      const rung = timers.take(one.untilMs);
      if (rung.length !== due.length || !due.every(([name]) => rung.includes(name))) return false;
      if (rung.some((name, i) => i > 0 && model.get(rung[i - 1]!)! > model.get(name)!)) return false;
      for (const [name] of due) model.delete(name);
      const next = model.size > 0 ? Math.min(...model.values()) : undefined;
      if (timers.nextMs !== next) return false;
    }
    return true;
  });
});
