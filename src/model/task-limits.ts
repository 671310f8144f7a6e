/** Reads how much a task may use and how long it may take to stop, whatever it runs. */
import type { TaskSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { durationMs } from "../api/time.js";
import { readWorkload } from "./workload.js";

export interface ResourceLimits {
  /** The CPU limit in billionths of one CPU; 0 for no limit. */
  readonly nanoCpus: number;
  /** The memory limit in bytes; 0 for no limit. */
  readonly memoryBytes: number;
  /** The swap limit in bytes: undefined means as much swap as memory, and -1 means unlimited. */
  readonly swapBytes?: number;
  /** The kernel's swappiness for the task, from 0 to 100. */
  readonly memorySwappiness?: number;
  /** The limit on processes and threads; 0 for no limit. */
  readonly pids: number;
}

export function resourceLimits(task: TaskSpec | undefined): ResourceLimits {
  const { limits, swapBytes, memorySwappiness } = task?.resources ?? {};
  return {
    nanoCpus: limits?.nanoCpus ?? 0,
    memoryBytes: limits?.memoryBytes ?? 0,
    swapBytes,
    memorySwappiness,
    pids: readWorkload(task).settings.pidsLimit,
  };
}

/** The stop grace period of a task that specifies none, which is 10 seconds as in SwarmKit. */
const DEFAULT_STOP_GRACE_MS = 10_000;

/** Returns the time between the signal that asks a task to stop and the one that kills it. */
export function stopGraceMs(task: TaskSpec | undefined): number {
  return durationMs(readWorkload(task).settings.stopGracePeriod, DEFAULT_STOP_GRACE_MS);
}
