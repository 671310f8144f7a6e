import { setImmediate } from "node:timers/promises";
import test from "ava";
import { AdmissionQueue } from "../../src/security/admission-queue.js";

test("a burst is admitted in order, a few items per turn of the event loop", async (t) => {
  const passed: number[] = [];
  const admissionQueue = new AdmissionQueue<number>(8, (one) => passed.push(one));
  for (let at = 0; at < 100; at++) admissionQueue.enter(at);
  t.deepEqual(passed, [], "nobody goes on in the turn in which they come");
  for (let turns = 0; admissionQueue.size > 0; turns++) {
    const before = passed.length;
    await setImmediate();
    t.true(passed.length - before <= 8);
    t.true(turns <= 14);
  }
  t.deepEqual(
    passed,
    Array.from({ length: 100 }, (_, at) => at),
  );
});

test("items that arrive during admission queue up behind the others, and a drained queue works again", async (t) => {
  const passed: string[] = [];
  const admissionQueue = new AdmissionQueue<string>(1, (one) => {
    passed.push(one);
    if (one === "first") admissionQueue.enter("third");
  });
  admissionQueue.enter("first");
  admissionQueue.enter("second");
  while (admissionQueue.size > 0) await setImmediate();
  admissionQueue.enter("fourth");
  while (admissionQueue.size > 0) await setImmediate();
  t.deepEqual(passed, ["first", "second", "third", "fourth"]);
});
