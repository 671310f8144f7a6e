/** Reads the resources that a task uses from its cgroups. What those do not count is added up over the task's processes. */
import { join } from "node:path";
import { readIfExists } from "../../../host/missing-file.js";
import type { TaskUsage } from "../contract.js";
import type { CgroupPlan } from "./cgroup-plan.js";
import { readProcess, readProcessFile, TICKS_PER_SECOND } from "./procfs.js";
import { taskPids } from "./task-cgroup.js";

export function readUsage(plan: CgroupPlan, memoryLimitBytes: number): TaskUsage {
  const folders = plan.folders.map(({ path }) => path);
  const find = <T>(name: string, parse: (text: string) => T | undefined): T | undefined => {
    for (const folder of folders) {
      const text = readIfExists(join(folder, name), "ENODEV", "EOPNOTSUPP");
      const value = text === undefined ? undefined : parse(text);
      if (value !== undefined) return value;
    }
    return undefined;
  };
  let known: ProcessUsage | undefined;
  const sums = () => {
    known ??= sumProcessUsage(taskPids(plan));
    return known;
  };
  const memory = find("memory.current", Number) ?? find("memory.usage_in_bytes", Number);
  const io = find("io.stat", ioBytes) ?? sums();
  return {
    atMs: performance.now(),
    cpuNanos: find("cpu.stat", cpuNanos) ?? find("cpuacct.usage", Number) ?? sums().cpuNanos,
    memoryBytes:
      memory === undefined ? sums().memoryBytes : Math.max(0, memory - (find("memory.stat", droppableBytes) ?? 0)),
    memoryLimitBytes,
    pids: Math.max(0, (find("pids.current", Number) ?? sums().threads) - plan.ownProcesses),
    readBytes: io.readBytes,
    writtenBytes: io.writtenBytes,
  };
}

/** Reads the CPU time from the cpu.stat of cgroup version 2, which has it even if the controller is disabled; that of version 1 has no such line. */
export function cpuNanos(text: string): number | undefined {
  const micros = /^usage_usec (\d+)$/m.exec(text)?.[1];
  return micros === undefined ? undefined : Number(micros) * 1000;
}

/** Reads the size of the page cache that is not in use. With cgroup version 1, it includes that of the cgroups below, and has another name. */
export function droppableBytes(text: string): number | undefined {
  const bytes = (/^total_inactive_file (\d+)$/m.exec(text) ?? /^inactive_file (\d+)$/m.exec(text))?.[1];
  return bytes === undefined ? undefined : Number(bytes);
}

/** Adds up the I/O of all devices. There is a line for each, "8:0 rbytes=90112 wbytes=0 rios=…", and none while the task has used no device. */
export function ioBytes(text: string): Pick<TaskUsage, "readBytes" | "writtenBytes"> {
  const sum = (name: string) =>
    [...text.matchAll(new RegExp(` ${name}=(\\d+)`, "g"))].reduce((total, [, bytes]) => total + Number(bytes), 0);
  return { readBytes: sum("rbytes"), writtenBytes: sum("wbytes") };
}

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
export function sumProcessUsage(pids: readonly number[]): ProcessUsage {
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
