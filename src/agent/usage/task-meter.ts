/** Follows one task from sample to sample: its rates, and which limits it reaches. */
import type { TaskResources } from "../../api/generated/tswarm/v1/resource_report.js";
import { NOTABLE_THROTTLED_PERCENT } from "../../model/nodes/usage-history.js";
import { EpisodeTracker, EVENT, STATE } from "./episode.js";
import type { TaskCgroups, TaskCounters } from "./task-counters.js";

/** The period of the CPU quota, for containers and for processes. */
const PERIOD_MS = 100;
const THROTTLED_PERCENT = 50;
const STARVED_PERCENT = 20;
const ZERO: TaskCounters = { cpuNanos: 0, memoryBytes: 0, throttledPeriods: 0, oomKills: 0, refusedForks: 0 };

export class TaskMeter {
  /** Whether the last sample has found kills that the task's own limit does not explain. */
  isKilledByHost = false;
  readonly #killed = new EpisodeTracker(EVENT);
  readonly #forksRefused = new EpisodeTracker(EVENT);
  readonly #throttled = new EpisodeTracker(STATE);
  readonly #starved = new EpisodeTracker(STATE);
  #last: { readonly counters: TaskCounters; readonly atMs: number } | undefined;
  #rates: Pick<TaskResources, "cpuPercent" | "throttledPercent"> | undefined;

  /** @param absentMs a time at which the task had not started; undefined for one that an earlier agent has started, whose counts may be old */
  constructor(absentMs: number | undefined) {
    this.#last = absentMs === undefined ? undefined : { counters: ZERO, atMs: absentMs };
  }

  sample(cgroups: TaskCgroups, isHostSaturated: boolean, nowMs: number): void {
    this.#rates = undefined;
    this.isKilledByHost = false;
    const last = this.#last;
    const counters = cgroups.read(isHostSaturated);
    this.#last = counters && { counters, atMs: nowMs };
    if (!last || !counters) return;
    const added = (name: keyof TaskCounters) => Math.max(0, (counters[name] ?? 0) - (last.counters[name] ?? Infinity));
    const percentOf = (durationMs: number) => (100 * durationMs) / (nowMs - last.atMs);
    // The kernel's own count of periods leaves out the idle ones, so one burst of an idle task would look like constant throttling.
    const throttledPercent = Math.min(100, percentOf(added("throttledPeriods") * PERIOD_MS));
    this.#rates = { cpuPercent: percentOf(added("cpuNanos") / 1e6), throttledPercent };
    this.isKilledByHost = added("oomKills") > 0 && !cgroups.hasFilledMemory();
    this.#killed.add(added("oomKills") > 0 && !this.isKilledByHost, nowMs);
    this.#forksRefused.add(added("refusedForks") > 0, nowMs);
    this.#throttled.add(throttledPercent >= THROTTLED_PERCENT && cgroups.isListening(), nowMs);
    // A throttled task waits too, but for its own limit.
    const isWaiting = percentOf(added("waitedNanos") / 1e6) >= STARVED_PERCENT;
    this.#starved.add(isWaiting && throttledPercent < NOTABLE_THROTTLED_PERCENT, nowMs);
  }

  /** @returns undefined unless the last sample has given rates */
  resources(taskId: string, nowMs: number): TaskResources | undefined {
    if (!this.#rates || !this.#last) return undefined;
    const { memoryBytes, oomKills, refusedForks } = this.#last.counters;
    return {
      taskId,
      ...this.#rates,
      memoryBytes,
      oomKills,
      refusedForks,
      killed: this.#killed.episode(nowMs),
      throttled: this.#throttled.episode(nowMs),
      forksRefused: this.#forksRefused.episode(nowMs),
      starved: this.#starved.episode(nowMs),
    };
  }
}
