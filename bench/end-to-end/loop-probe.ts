/** Preloaded into a manager's process. On SIGUSR2 it writes the event loop delays since the previous signal, with a breakdown of the longest turns. */
import { openSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";

/** One turn of the event loop, ms. */
export interface Turn {
  readonly tookMs: number;
  /** The time for which the main thread ran. */
  readonly ranMs: number;
  /** The time for which the main thread was runnable but waited for a core. */
  readonly waitedMs: number;
  /** The time spent in garbage collection pauses. */
  readonly collectedMs: number;
}

export interface LoopDelays {
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
  /** The longest turns, the longest first. */
  readonly longest: readonly Turn[];
}

const TICK_MS = 1;
const LONG_MS = 8;
const LONGEST = 10;

const folder = process.env.TSWARM_BENCH_PROBE;
const histogram = monitorEventLoopDelay({ resolution: TICK_MS });
histogram.enable();

let collections: PerformanceEntry[] = [];
new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ entryTypes: ["gc"] });

/** The scheduler's statistics for the main thread: its run time and its time on the run queue, in ns. */
const schedstat = openSync(`/proc/self/task/${process.pid}/schedstat`, "r");
const text = Buffer.alloc(64);
let last = account();
let turns: (Omit<Turn, "collectedMs"> & { readonly beganMs: number })[] = [];

function account() {
  const length = readSync(schedstat, text, 0, text.length, 0);
  const [ran = 0, waited = 0] = text.toString("latin1", 0, length).split(" ").map(Number);
  return { nowMs: performance.now(), ranMs: ran / 1e6, waitedMs: waited / 1e6 };
}

setInterval(() => {
  const before = last;
  last = account();
  const tookMs = last.nowMs - before.nowMs;
  if (tookMs < LONG_MS) return;
  const ranMs = last.ranMs - before.ranMs;
  turns.push({ beganMs: before.nowMs, tookMs, ranMs, waitedMs: last.waitedMs - before.waitedMs });
}, TICK_MS).unref();

function longestTurns(): readonly Turn[] {
  turns.sort((a, b) => b.tookMs - a.tookMs);
  return turns.slice(0, LONGEST).map(({ beganMs, tookMs, ranMs, waitedMs }) => {
    const within = collections.filter(({ startTime }) => startTime >= beganMs && startTime < beganMs + tookMs);
    return { tookMs, ranMs, waitedMs, collectedMs: within.reduce((sum, { duration }) => sum + duration, 0) };
  });
}

process.on("SIGUSR2", () => {
  const ms = (nanoseconds: number) => nanoseconds / 1e6;
  const delays: LoopDelays = {
    p99Ms: ms(histogram.percentile(99)),
    p999Ms: ms(histogram.percentile(99.9)),
    maxMs: ms(histogram.max),
    longest: longestTurns(),
  };
  histogram.reset();
  turns = [];
  collections = [];
  if (folder) writeFileSync(join(folder, `${process.pid}.json`), JSON.stringify(delays));
});
