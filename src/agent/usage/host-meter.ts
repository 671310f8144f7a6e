/** Follows the host's CPU and memory from sample to sample, by the files of proc(5). */
import { readFileSync } from "node:fs";
import type { HostResources } from "../../api/generated/tswarm/v1/resource_report.js";
import { readIfExists } from "../../host/missing-file.js";
import { EpisodeTracker, EVENT, STATE } from "./episode.js";
import { numberIn } from "./task-counters.js";

export interface HostCounters {
  readonly cpus: number;
  readonly busyTicks: number;
  readonly allTicks: number;
  readonly totalMemoryBytes: number;
  readonly availableBytes: number;
  readonly freeSwapBytes: number;
  /** The share of the last seconds in which all work has waited for memory. It is read only while memory is low. */
  readonly stalledPercent: number;
}

const SATURATED_PERCENT = 90;
const LOW_MEMORY_SHARE = 0.05;
/** A large host works well with a small share of its memory available, as under a database or ZFS. */
const EXHAUSTED_BYTES = 128 * 2 ** 20;
const STALLED_PERCENT = 10;
/** With less than both of these available, a host is about to run out. */
const RESERVE = { share: 0.1, bytes: 2 ** 30 };

export function readHost(): HostCounters {
  const stat = readFileSync("/proc/stat", "utf8");
  const memory = readFileSync("/proc/meminfo", "utf8");
  // user, nice, system, idle, iowait, irq, softirq and steal. The time of guests is part of the first two.
  const ticks = stat.split(/\s+/, 9).slice(1).map(Number);
  const allTicks = ticks.reduce((sum, one) => sum + one);
  const totalMemoryBytes = 1024 * numberIn(memory, /^MemTotal: +(\d+)/m);
  const availableBytes = 1024 * numberIn(memory, /^MemAvailable: +(\d+)/m);
  const pressure =
    availableBytes < LOW_MEMORY_SHARE * totalMemoryBytes ? readIfExists("/proc/pressure/memory", "ENOTSUP") : "";
  return {
    allTicks,
    totalMemoryBytes,
    availableBytes,
    cpus: stat.match(/^cpu\d/gm)?.length ?? 1,
    busyTicks: allTicks - ticks[3]! - ticks[4]!,
    freeSwapBytes: 1024 * numberIn(memory, /^SwapFree: +(\d+)/m),
    stalledPercent: numberIn(pressure, /^full avg10=([\d.]+)/m),
  };
}

export function isOutOfMemory({
  totalMemoryBytes,
  availableBytes,
  freeSwapBytes,
  stalledPercent,
}: HostCounters): boolean {
  const isLow = availableBytes < LOW_MEMORY_SHARE * totalMemoryBytes;
  return isLow && (availableBytes + freeSwapBytes < EXHAUSTED_BYTES || stalledPercent >= STALLED_PERCENT);
}

export function isLowOnMemory({ totalMemoryBytes, availableBytes }: HostCounters): boolean {
  return availableBytes < Math.min(RESERVE.share * totalMemoryBytes, RESERVE.bytes);
}

export class HostMeter {
  /** The kernel's count for the host includes kills at the limit of any cgroup, so this follows those in tasks. */
  readonly killing = new EpisodeTracker(EVENT);
  readonly #saturated = new EpisodeTracker(STATE);
  readonly #exhausted = new EpisodeTracker(STATE);
  readonly #low = new EpisodeTracker(STATE);
  #last: HostCounters | undefined;
  #busyPercent: number | undefined;

  get isSaturated(): boolean {
    return (this.#busyPercent ?? 0) >= SATURATED_PERCENT;
  }

  sample(counters: HostCounters, nowMs: number): void {
    const last = this.#last;
    this.#last = counters;
    if (!last) return;
    const share = (counters.busyTicks - last.busyTicks) / Math.max(1, counters.allTicks - last.allTicks);
    this.#busyPercent = 100 * Math.min(1, Math.max(0, share));
    this.#saturated.add(this.isSaturated, nowMs);
    this.#exhausted.add(isOutOfMemory(counters), nowMs);
    this.#low.add(isLowOnMemory(counters), nowMs);
  }

  resources(nowMs: number): HostResources | undefined {
    if (!this.#last || this.#busyPercent === undefined) return undefined;
    const { cpus, totalMemoryBytes, availableBytes } = this.#last;
    return {
      cpus,
      cpuPercent: cpus * this.#busyPercent,
      totalMemoryBytes,
      memoryBytes: totalMemoryBytes - availableBytes,
      cpuSaturated: this.#saturated.episode(nowMs),
      memoryExhausted: this.#exhausted.episode(nowMs),
      memoryLow: this.#low.episode(nowMs),
      killing: this.killing.episode(nowMs),
    };
  }
}
