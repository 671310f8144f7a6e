/** Adds up the resources that processes use, for values that their cgroups do not count. */
import { readProcess, readProcessFile, TICKS_PER_SECOND } from "./process-files.js";

/** The resource usage of a set of processes according to /proc, for values that their cgroups do not count. */
export interface ProcessUsage {
  readonly cpuNanos: number;
  readonly memoryBytes: number;
  readonly threads: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/**
 * Adds up the resources of processes. Those that have ended are counted by the process that waited for them, so a supervisor has to be
 * among `pids`.
 */
export function addUp(pids: readonly number[]): ProcessUsage {
  const sums = { cpuNanos: 0, memoryBytes: 0, threads: 0, readBytes: 0, writtenBytes: 0 };
  for (const pid of pids) {
    const facts = readProcess(pid);
    if (!facts) continue;
    sums.cpuNanos += ((facts.cpuTicks + facts.childrenCpuTicks) * 1e9) / TICKS_PER_SECOND;
    const status = readProcessFile(pid, "status") ?? "";
    sums.memoryBytes += number(status, /^VmRSS:\s*(\d+) kB$/m) * 1024;
    sums.threads += number(status, /^Threads:\s*(\d+)$/m);
    const io = readProcessFile(pid, "io") ?? "";
    sums.readBytes += number(io, /^read_bytes: (\d+)$/m);
    sums.writtenBytes += number(io, /^write_bytes: (\d+)$/m);
  }
  return sums;
}

function number(text: string, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1] ?? 0);
}
