/** Follows one task from sample to sample: its rates, and which limits it reaches. */
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { SharedMemory, TaskResources, Zombies } from "../../api/generated/tswarm/v1/resource_report.js";
import { NOTABLE_THROTTLED_PERCENT } from "../../model/nodes/usage-history.js";
import { resourceLimits } from "../../model/task-limits.js";
import { EpisodeTracker, EVENT, STATE } from "./episode.js";
import { SharedMemoryGauge } from "./shared-memory.js";
import type { TaskCgroups, TaskCounters } from "./task-counters.js";

/** The period of the CPU quota, for containers and for processes. */
const PERIOD_MS = 100;
const THROTTLED_PERCENT = 50;
const STARVED_PERCENT = 20;
/** So many zombies are a fault, and so are those that take half of the limit on processes. */
const MANY_ZOMBIES = 50;
/** Counting them costs more than a sample, so it is done this often while nothing hints at them. */
const ZOMBIES_INTERVAL_MS = 60_000;
const ZERO: TaskCounters = { cpuNanos: 0, memoryBytes: 0, throttledPeriods: 0, oomKills: 0, refusedForks: 0 };

export class TaskMeter {
  /** Whether the last sample has found kills that the task's own limit does not explain. */
  isKilledByHost = false;
  readonly shm: SharedMemoryGauge;
  readonly #manyZombies: number;
  readonly #killed = new EpisodeTracker(EVENT);
  readonly #forksRefused = new EpisodeTracker(EVENT);
  readonly #throttled = new EpisodeTracker(STATE);
  readonly #starved = new EpisodeTracker(STATE);
  readonly #shmFull = new EpisodeTracker(EVENT);
  readonly #unreaped = new EpisodeTracker(STATE);
  /** What was seen last during the two episodes above. */
  #fullShm: SharedMemory | undefined;
  #zombies: Zombies | undefined;
  #zombiesDueMs = Number.NEGATIVE_INFINITY;
  #last: { readonly counters: TaskCounters; readonly atMs: number } | undefined;
  #rates: Pick<TaskResources, "cpuPercent" | "throttledPercent"> | undefined;

  /** @param absentMs a time at which the task had not started; undefined for one that an earlier agent has started, whose counts may be old */
  constructor(absentMs: number | undefined, spec: TaskSpec | undefined) {
    this.shm = new SharedMemoryGauge(spec);
    this.#manyZombies = Math.min(MANY_ZOMBIES, Math.ceil(resourceLimits(spec).pids / 2) || Infinity);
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
    // A measurement counts with the sample that has asked for it, so room that was made since does not hide it.
    const { full } = this.shm;
    this.#shmFull.add(full !== undefined, nowMs);
    this.#fullShm = full ?? this.#fullShm;
    this.shm.count(counters.sharedBytes ?? 0);
    const isDue = nowMs >= this.#zombiesDueMs || added("refusedForks") > 0;
    const zombies = isDue ? cgroups.zombies(this.#manyZombies) : undefined;
    if (isDue) this.#zombiesDueMs = zombies ? nowMs : nowMs + ZOMBIES_INTERVAL_MS;
    this.#unreaped.add(zombies !== undefined, nowMs);
    this.#zombies = zombies ?? this.#zombies;
  }

  /** @returns undefined unless the last sample has given rates */
  resources(taskId: string, nowMs: number): TaskResources | undefined {
    if (!this.#rates || !this.#last) return undefined;
    const { memoryBytes, oomKills, refusedForks } = this.#last.counters;
    const shmFull = this.#shmFull.episode(nowMs);
    const unreaped = this.#unreaped.episode(nowMs);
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
      ...(shmFull && { shmFull, shm: this.#fullShm }),
      ...(unreaped && { unreaped, zombies: this.#zombies }),
    };
  }
}
