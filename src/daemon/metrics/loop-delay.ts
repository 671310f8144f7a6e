/**
 * Measures the delay of the event loop for prom-client's series. Its own timer wakes the daemon every 10 ms, and counts
 * its interval as delay, so a longer interval would look like a slow daemon.
 */
import { createHistogram, type Histogram } from "node:perf_hooks";
import { Gauge, type Registry } from "prom-client";

/** A pause that is longer than this always shows. */
const INTERVAL_MS = 200;
const NS_PER_MS = 1e6;

/** The options of `collectDefaultMetrics` that silence its timer, which cannot be switched off. */
export const WITHOUT_TIMER = { eventLoopMonitoringPrecision: 2 ** 31 - 1 } as const;

const SERIES: Readonly<Record<string, readonly [what: string, nsOf: (delays: Histogram) => number]>> = {
  min: ["minimum", ({ min }) => min],
  max: ["maximum", ({ max }) => max],
  mean: ["mean", ({ mean }) => mean],
  stddev: ["standard deviation", ({ stddev }) => stddev],
  p50: ["50th percentile", (delays) => delays.percentile(50)],
  p90: ["90th percentile", (delays) => delays.percentile(90)],
  p99: ["99th percentile", (delays) => delays.percentile(99)],
};

export class LoopDelay {
  readonly #delays = createHistogram();
  readonly #gauges: readonly (readonly [Gauge, (delays: Histogram) => number])[];
  readonly #timer: NodeJS.Timeout;

  /** Replaces the series that `collectDefaultMetrics` has added to the registry. */
  constructor(registry: Registry) {
    this.#gauges = Object.entries(SERIES).map(([suffix, [what, nsOf]]) => {
      const name = `nodejs_eventloop_lag_${suffix}_seconds`;
      registry.removeSingleMetric(name);
      return [new Gauge({ name, help: `The ${what} of the recorded event loop delays.`, registers: [registry] }), nsOf];
    });
    let lastMs = performance.now();
    this.#timer = setInterval(() => {
      const nowMs = performance.now();
      // The histogram takes only positive integers.
      this.#delays.record(Math.max(1, Math.round((nowMs - lastMs - INTERVAL_MS) * NS_PER_MS)));
      lastMs = nowMs;
    }, INTERVAL_MS).unref();
  }

  /** Sets the series to the delays since the last call. They keep their values if the timer has not run since then. */
  publish(): void {
    if (this.#delays.count === 0) return;
    for (const [gauge, nsOf] of this.#gauges) gauge.set(nsOf(this.#delays) / NS_PER_MS / 1000);
    this.#delays.reset();
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
