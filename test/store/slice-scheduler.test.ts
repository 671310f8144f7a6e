import { setImmediate } from "node:timers/promises";
import test from "ava";
import { SliceScheduler } from "../../src/store/slice-scheduler.js";

test("concurrent computations run their slices in separate turns of the event loop, in order", async (t) => {
  const turns = new SliceScheduler();
  const slices: string[] = [];
  const work = async (name: string, count: number) => {
    for (let slice = 0; slice < count; slice++) {
      await turns.next();
      slices.push(name);
    }
  };
  const all = Promise.all([work("a", 3), work("b", 1), work("c", 3)]);
  t.deepEqual(slices, [], "nothing runs in the turn in which it is begun");
  for (let before = 0; slices.length < 7; before = slices.length) {
    await setImmediate();
    if (slices.length === before) continue;
    t.is(slices.length, before + 1);
    await setImmediate();
    t.is(slices.length, before + 1, "a turn without a slice follows");
  }
  await all;
  t.deepEqual(slices, ["a", "b", "c", "a", "c", "a", "c"]);
});

test("a single waiting computation runs in the next turn of the event loop", async (t) => {
  const turns = new SliceScheduler();
  let hasRun = false;
  void turns.next().then(() => {
    hasRun = true;
  });
  await setImmediate();
  t.true(hasRun);
});
