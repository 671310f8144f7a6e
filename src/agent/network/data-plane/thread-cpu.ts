import { readFileSync } from "node:fs";

/**
 * Returns how many milliseconds the calling thread has run on a core, from the first field of /proc/thread-self/schedstat, which
 * is in ns (proc.rst, 3.3).
 */
export function threadCpuMs(): number {
  try {
    return Number(readFileSync("/proc/thread-self/schedstat", "latin1").split(" ", 1)[0]) / 1e6;
  } catch {
    // A kernel without CONFIG_SCHED_INFO does not tell; the time that has passed is never less.
    return performance.now();
  }
}
