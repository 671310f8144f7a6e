import { spawnSync } from "node:child_process";
import { setImmediate } from "node:timers/promises";
import test from "ava";
import { pause, Timeout } from "../../src/async/timeout.js";

const LONG_MS = 60_000;

test("a pause ends after its time", async (t) => {
  const begunMs = performance.now();
  await pause(20);
  // Node's timers may fire a millisecond early.
  t.true(performance.now() - begunMs >= 19);
});

test("a time that has passed already ends a wait without a warning of Node's", (t) => {
  const module = new URL("../../src/async/timeout.js", import.meta.url);
  // Node warns only once in a process.
  const program = `import { pause, Timeout } from "${module}"; await pause(-0.5); await new Timeout(-5).expired;`;
  t.like(spawnSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" }), {
    status: 0,
    stderr: "",
  });
});

test("a pause ends without an error as soon as its signal is aborted, and at once when it was before", async (t) => {
  const stop = new AbortController();
  const paused = pause(LONG_MS, stop.signal);
  const endsAtOnce = (waiting: Promise<unknown>) => Promise.race([waiting.then(() => true), setImmediate(false)]);
  t.false(await endsAtOnce(paused));
  stop.abort();
  t.true(await endsAtOnce(paused));
  t.true(await endsAtOnce(pause(LONG_MS, stop.signal)));
});

test("a timeout expires after its time, unless it was cancelled", async (t) => {
  const cancelled = new Timeout(1);
  cancelled.cancel();
  const expired = new Timeout(10).expired.then(() => "expired");
  t.is(await Promise.race([cancelled.expired.then(() => "cancelled"), expired]), "expired");
});
