import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { systemClock } from "../../src/async/clock.js";
import { ClusterClock } from "../../src/store/forward-clocks.js";
import { MemoryProposer } from "../../src/store/proposer.js";
import { Store } from "../../src/store/store.js";
import { ManualClock } from "../manager/manual-clock.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/** Builds a cluster clock whose local time and latest stamped time the test sets. */
function bed() {
  let ownMs = 1000;
  let steadyMs = 0;
  let stampedMs = 0;
  const clock = new ClusterClock({ ...systemClock, now: () => ownMs, steady: () => steadyMs }, () => stampedMs);
  return {
    now: () => clock.now(),
    set: (ms: number) => {
      steadyMs += Math.max(0, ms - ownMs);
      ownMs = ms;
    },
    stamp: (ms: number) => {
      stampedMs = ms;
    },
  };
}

test("the cluster clock follows the local clock when that is ahead of all timestamps", (t) => {
  const { now, set } = bed();
  t.is(now(), 1000);
  set(1500);
  t.is(now(), 1500);
});

test("the cluster clock runs slower from the latest timestamp until the local clock has caught up", (t) => {
  const { now, set, stamp } = bed();
  stamp(2020);
  t.is(now(), 2000);
  set(1400);
  t.is(now(), 2320);
  set(3400);
  t.is(now(), 3920);
  set(6400);
  t.is(now(), 6400);
  set(6500);
  t.is(now(), 6500);
});

test("setting the local clock back neither reverses nor stops the cluster clock", (t) => {
  const { now, set } = bed();
  set(10_000);
  t.is(now(), 10_000);
  set(0);
  t.is(now(), 10_000);
  set(100);
  t.is(now(), 10_080);
});

test("a local clock that is six hours slow for three seconds leaves the cluster clock right", (t) => {
  const local = new ManualClock();
  const clock = new ClusterClock(local, () => 0);
  const beforeMs = clock.now();
  local.shift(-6 * HOUR_MS);
  t.is(clock.now(), beforeMs);
  local.advance(3000);
  t.is(clock.now(), beforeMs + 2400);
  local.shift(6 * HOUR_MS);
  t.is(clock.now(), beforeMs + 3000);
});

test("a slow local clock that is corrected in steps never pushes the cluster clock ahead", (t) => {
  const local = new ManualClock();
  const rightMs = local.now();
  local.shift(-6 * HOUR_MS);
  const clock = new ClusterClock(local, () => rightMs);
  for (let step = 0; step < 6; step++) {
    t.true(clock.now() <= rightMs);
    local.shift(HOUR_MS);
  }
  t.true(clock.now() <= rightMs);
  local.advance(MINUTE_MS);
  t.is(clock.now(), rightMs + MINUTE_MS);
});

test("a local clock that is six hours fast for three seconds leaves the cluster clock right", async (t) => {
  const local = new ManualClock();
  const store = new Store(new MemoryProposer(), local);
  const beforeMs = local.now();
  for (const passedMs of [3000, 6000]) {
    local.shift(6 * HOUR_MS);
    store.clock.now();
    local.advance(3000);
    await store.update((tx) => tx.create("node", Node.fromPartial({ id: `node${passedMs}` })));
    local.shift(-6 * HOUR_MS);
    t.is(store.clock.now(), beforeMs + passedMs);
  }
});

test("the cluster clock follows a local clock that stays ahead for a minute", (t) => {
  const local = new ManualClock();
  const clock = new ClusterClock(local, () => 0);
  const beforeMs = clock.now();
  local.shift(6 * HOUR_MS);
  t.is(clock.now(), beforeMs);
  local.advance(MINUTE_MS - 1);
  t.is(clock.now(), beforeMs + MINUTE_MS - 1);
  local.advance(1);
  t.is(clock.now(), local.now());
});

test("the store takes its timestamps from the cluster clock", async (t) => {
  const clock = new ManualClock();
  const store = new Store(new MemoryProposer(), clock);
  await store.update((tx) => tx.create("config", { id: "a" } as never));
  const before = store.clock.now();
  clock.advance(5000);
  t.is(store.clock.now() - before, 5000);
});
