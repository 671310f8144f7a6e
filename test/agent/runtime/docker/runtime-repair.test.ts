/** Tests when a lost runtime is registered again. test/deployments/host-settings.test.ts does that with a real engine. */
import { setImmediate } from "node:timers/promises";
import test from "ava";
import type { EngineInfo } from "../../../../src/agent/engine/engine-types.js";
import { RuntimeRepair } from "../../../../src/agent/runtime/docker/runtime-repair.js";
import { systemClock } from "../../../../src/async/clock.js";

const HOUR_MS = 3_600_000;
const engineWith = (Runtimes: object) => ({ ServerVersion: "28.5.2", Runtimes }) as EngineInfo;
const HAS = engineWith({ tswarm: { path: "/state/runtime/tswarm" } });
const LACKS = engineWith({});

function repairOf(register: () => Promise<string> = async () => "added") {
  const seen = { nowMs: 0, attempts: 0, changes: 0, pausesMs: [] as number[], wake: () => {} };
  const now = () => seen.nowMs;
  const pause = (durationMs: number) =>
    new Promise<void>((resolve) => {
      seen.pausesMs.push(durationMs);
      seen.wake = resolve;
    });
  const repair = new RuntimeRepair({
    registration: () => () => {
      seen.attempts++;
      return register();
    },
    path: "/state/runtime/tswarm",
    clock: { ...systemClock, now, steady: now, pause },
    onChange: () => seen.changes++,
    log: () => {},
  });
  const loseAfter = (durationMs: number) => {
    repair.observe(HAS);
    seen.nowMs += durationMs;
    repair.observe(LACKS);
  };
  return { repair, seen, loseAfter };
}

test("a tool that runs twice a day is always followed by a repair", (t) => {
  const { repair, seen, loseAfter } = repairOf();
  for (let run = 0; run < 20; run++) loseAfter(12 * HOUR_MS);
  t.deepEqual([seen.attempts, repair.problem], [20, undefined]);
});

test("the fourth loss in a day ends the repairs, until somebody has registered the runtime", (t) => {
  const { repair, seen, loseAfter } = repairOf();
  for (let run = 0; run < 4; run++) loseAfter(HOUR_MS / 2);
  seen.nowMs += 100 * HOUR_MS;
  repair.observe(LACKS);
  t.is(seen.attempts, 3);
  t.regex(
    repair.problem!,
    /4 times in a day; .*; add "runtimes": \{"tswarm":\{"path":"\/state\/runtime\/tswarm"\}\} to/,
  );
  loseAfter(0);
  t.deepEqual([seen.attempts, repair.problem], [4, undefined]);
});

test("a failure is reported once, and retried ever more rarely until the agent stops", async (t) => {
  const { repair, seen } = repairOf(() => Promise.reject(new Error("cannot parse daemon.json")));
  for (let round = 0; round < 8; round++) {
    repair.observe(LACKS);
    seen.wake();
    await setImmediate();
  }
  t.is(repair.problem, "the runtime tswarm cannot be registered again: cannot parse daemon.json");
  t.deepEqual(seen.pausesMs, [5000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000]);
  repair.stop();
  seen.wake();
  await setImmediate();
  t.like(seen, { attempts: 8, changes: 1 });
});

test("the runtime of another state folder is left alone", (t) => {
  const { repair, seen } = repairOf();
  repair.observe(engineWith({ tswarm: { path: "/other/runtime/tswarm" } }));
  t.is(seen.attempts, 0);
});
