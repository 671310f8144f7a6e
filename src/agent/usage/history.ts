/** Keeps the samples of the last hour. A tick is the number of a sampling interval on the monotonic clock. This module is pure. */
import type { UsageGraph } from "../../api/generated/tswarm/v1/usage.js";
import { HISTORY_SAMPLES } from "../../model/nodes/usage-history.js";

/** The limit on the tasks, and on the services, whose samples are kept after their end. Each takes 3 KiB. */
const MAX_ENDED = 250;

/** One value for each tick of an hour, in a ring. */
export class Series {
  lastTick = -1;
  readonly #values = new Float32Array(HISTORY_SAMPLES).fill(Number.NaN);

  /** Adds to the value of a tick, which must not be before the last one. */
  add(tick: number, value: number): void {
    for (let next = Math.max(this.lastTick, tick - HISTORY_SAMPLES) + 1; next <= tick; next++) {
      this.#values[next % HISTORY_SAMPLES] = next === tick ? 0 : Number.NaN;
    }
    this.lastTick = tick;
    this.#values[tick % HISTORY_SAMPLES]! += value;
  }

  /**
   * Divides the hour into steps, and returns their averages; NaN for those without a value.
   * @param sampled has a value whenever the node took a sample. Then a missing value counts as 0, so that a service whose task moves within a step is not
   * counted in full on both nodes
   */
  averages(steps: number, sampled: Series): number[] {
    const firstOf = (step: number) =>
      sampled.lastTick + 1 - HISTORY_SAMPLES + Math.floor((step * HISTORY_SAMPLES) / steps);
    return Array.from({ length: steps }, (_, step) => {
      let sum = Number.NaN;
      let count = 0;
      for (let tick = firstOf(step); tick < firstOf(step + 1); tick++) {
        if (sampled.#has(tick)) count++;
        if (this.#has(tick)) sum = (sum || 0) + this.#values[tick % HISTORY_SAMPLES]!;
      }
      return sum / count;
    });
  }

  #has(tick: number): boolean {
    return tick >= 0 && tick <= this.lastTick && !Number.isNaN(this.#values[tick % HISTORY_SAMPLES]);
  }
}

/** The CPU and memory of a host, a service or a task. */
export class History {
  readonly cpu = new Series();
  readonly #memory = new Series();

  add(tick: number, { cpuPercent, memoryBytes }: { readonly cpuPercent: number; readonly memoryBytes: number }): void {
    this.cpu.add(tick, cpuPercent);
    this.#memory.add(tick, memoryBytes);
  }

  graph(steps: number, host: History): UsageGraph {
    return {
      cpuPercent: this.cpu.averages(steps, host.cpu),
      memoryBytes: this.#memory.averages(steps, host.cpu),
      diskPercent: [],
    };
  }
}

/** Removes the histories that ended an hour ago, and those that ended first if there are too many. */
export function forgetEnded(histories: Map<string, History>, tick: number): void {
  const ended = [...histories].filter(([, { cpu }]) => cpu.lastTick < tick);
  ended.sort(([, a], [, b]) => b.cpu.lastTick - a.cpu.lastTick);
  for (const [at, [id, { cpu }]] of ended.entries()) {
    if (at >= MAX_ENDED || cpu.lastTick <= tick - HISTORY_SAMPLES) histories.delete(id);
  }
}
