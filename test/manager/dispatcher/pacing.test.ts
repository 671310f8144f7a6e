import test from "ava";
import * as fc from "fast-check";
import { Debounce, DebouncedFlusher } from "../../../src/manager/dispatcher/debounced-flusher.js";
import { RegistrationLimit } from "../../../src/manager/dispatcher/registration-limit.js";
import { SliceScheduler } from "../../../src/store/slice-scheduler.js";
import { forAll } from "../../for-all.js";
import { gate } from "../../gate.js";

test("changes are flushed after the debounce interval, and never later than the maximum delay", (t) => {
  const debounce = new Debounce<string>();
  debounce.note("before", -1);
  debounce.delete("before");
  debounce.note("quiet", 0);
  for (let ms = 0; ms <= 45; ms += 5) debounce.note("busy", ms);
  t.deepEqual(debounce.due(9), []);
  t.deepEqual(debounce.due(10), ["quiet"]);
  debounce.delete("quiet");
  t.deepEqual(debounce.due(49), []);
  t.deepEqual(debounce.due(50), ["busy"]);
});

test("a change that comes alone goes out at once", (t) => {
  const debounce = new Debounce<string>();
  debounce.note("first", 1000);
  t.deepEqual(debounce.due(1000), ["first"]);
  debounce.delete("first");
  debounce.note("second", 1099);
  t.deepEqual(debounce.due(1099), []);
  debounce.delete("second");
  debounce.note("third", 1199);
  t.deepEqual(debounce.due(1199), ["third"]);
});

test("at any pace of changes the wait has its bound", async (t) => {
  await forAll(t, [fc.array(fc.nat(30), { minLength: 1, maxLength: 60 })], (gaps) => {
    const debounce = new Debounce<string>();
    let now = 0;
    let firstMs: number | undefined;
    for (const gap of gaps) {
      for (const end = now + gap; now < end; now++) {
        if (debounce.due(now).length === 0) continue;
        debounce.delete("a");
        firstMs = undefined;
      }
      if (firstMs !== undefined && now - firstMs > 50) return false;
      firstMs ??= now;
      debounce.note("a", now);
    }
    return true;
  });
});

test("the flusher sends each pending key once, independently of the others", async (t) => {
  const sent: string[] = [];
  const [all, done] = gate();
  const rounds = new DebouncedFlusher<string>(new SliceScheduler(), (key) => {
    sent.push(key);
    if (sent.length === 199) done();
  });
  for (let i = 0; i < 200; i++) {
    rounds.note(`n${i}`);
    rounds.note(`n${i}`);
  }
  rounds.delete("n7");
  await all;
  t.is(new Set(sent).size, 199);
  t.false(sent.includes("n7"));
  rounds.stop();
  rounds.note("late");
  t.is(sent.length, 199);
});

test("three registrations in eight seconds, as with SwarmKit", (t) => {
  const limit = new RegistrationLimit();
  const times: readonly (readonly [number, boolean])[] = [
    [0, true],
    [1000, true],
    [2000, true],
    [3000, false],
    [7999, false],
    [8000, true],
    [8001, true],
  ];
  for (const [ms, expected] of times) t.is(limit.admit("n1", ms), expected, `${ms}`);
  t.true(limit.admit("n2", 3000), "another node");
});
