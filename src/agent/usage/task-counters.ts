/** Reads the kernel's counters for a task, with cgroup version 1 or 2. It never asks the engine, which is slow to answer and may hang. */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import type { Zombies } from "../../api/generated/tswarm/v1/resource_report.js";
import { unlessMissing } from "../../host/missing-file.js";
import type { ResourceLimits } from "../../model/task-limits.js";
import { LISTENING, parseSockets } from "../network/kernel/listening-ports.js";
import { outOfMemoryKills } from "../runtime/process/cgroup-plan.js";
import { parseStat } from "../runtime/process/process-identity.js";
import { cpuNanos, droppableBytes, sumProcessUsage } from "../runtime/process/task-usage.js";

export interface TaskCounters {
  readonly cpuNanos: number;
  readonly memoryBytes: number;
  readonly throttledPeriods: number;
  readonly oomKills: number;
  readonly refusedForks: number;
  /** All of its shared memory, of which /dev/shm is one kind. */
  readonly sharedBytes?: number;
  /** For how long the task has waited for a CPU; undefined unless that was asked for. */
  readonly waitedNanos?: number | undefined;
}

/** The limit on the processes or threads that are read one by one, for what the cgroups of a kernel do not count. */
const MAX_MEMBERS = 64;
/** The limit on the children that are read to find zombies. */
const MAX_CHILDREN = 200;
/** Memory is charged in batches, so the peak of a task that was killed at its limit may be slightly lower. */
const NEAR_LIMIT = 0.9;

export class TaskCgroups {
  readonly #folders: readonly string[];
  readonly #limits: ResourceLimits;
  readonly #pid: number;
  readonly #paths = new Map<string, string | undefined>();

  constructor(folders: readonly string[], limits: ResourceLimits, pid: number) {
    this.#folders = folders;
    this.#limits = limits;
    this.#pid = pid;
  }

  /** @returns undefined once the cgroups are gone */
  read(withWaits: boolean): TaskCounters | undefined {
    return unlessMissing(() => this.#read(withWaits), "ENODEV");
  }

  /** Whether the task has ever filled its memory limit. The kernel's count of kills includes those for the host's lack of memory. */
  hasFilledMemory(): boolean {
    const { memoryBytes } = this.#limits;
    const hasFilled = () =>
      numberIn(this.#text("memory.events"), /^oom (\d+)/m) > 0 ||
      Number(this.#text("memory.max_usage_in_bytes")) >= NEAR_LIMIT * memoryBytes;
    return memoryBytes > 0 && (unlessMissing(hasFilled, "ENODEV") ?? true);
  }

  /** Whether the task accepts TCP connections. The kernel lists listening sockets first. */
  isListening(): boolean {
    return ["tcp", "tcp6"].some((table) => parseSockets(procText(this.#pid, `net/${table}`), LISTENING.tcp).length > 0);
  }

  /**
   * Counts the task's zombies. Cgroups do not list them, but their parents do, and they count towards the limit on
   * processes. Kernels without CONFIG_PROC_CHILDREN show none.
   * @returns undefined if there are fewer than `least`
   */
  zombies(least: number): Zombies | undefined {
    const count = (): Zombies | undefined => {
      if (Number(this.#text("pids.current") ?? Infinity) < least) return undefined;
      const threads = new Set([this.#pid, ...this.#threads()]);
      const children = [...threads].flatMap((id) => procText(id, `task/${id}/children`).match(/\d+(?= )/g) ?? []);
      const unlisted = children.map(Number).filter((id) => !threads.has(id));
      if (unlisted.length < least) return undefined;
      // Children are listed in the order of their birth, so a server's workers come first.
      const stats = unlisted.slice(-MAX_CHILDREN).map((id) => parseStat(procText(id, "stat")));
      const parents = stats.flatMap((stat) => (stat?.state === "Z" ? stat.parentPid : []));
      const ofFirstProcess = parents.filter((id) => id === this.#pid).length;
      return parents.length < least ? undefined : { count: parents.length, ofFirstProcess };
    };
    return unlessMissing(count, "ENODEV");
  }

  #read(withWaits: boolean): TaskCounters {
    const { nanoCpus, pids } = this.#limits;
    // Both versions have a cpu.stat, with different lines, and a host may have both.
    const cpu = this.#text("cpuacct.usage") ?? cpuNanos(this.#text("cpu.stat", "cgroup.controllers") ?? "");
    const throttling =
      nanoCpus > 0 ? (this.#text("cpu.stat", "cpu.max") ?? this.#text("cpu.stat", "cpu.cfs_quota_us")) : "";
    const memory = this.#text("memory.current") ?? this.#text("memory.usage_in_bytes");
    const memoryStat = this.#text("memory.stat") ?? "";
    const sums = sumProcessUsage(cpu === undefined || memory === undefined ? this.#members("cgroup.procs") : []);
    return {
      cpuNanos: Number(cpu ?? sums.cpuNanos),
      memoryBytes: Math.max(0, Number(memory ?? sums.memoryBytes) - (droppableBytes(memoryStat) ?? 0)),
      // Version 1 has the sum with the cgroups below in a line of its own.
      sharedBytes: numberIn(memoryStat, /^total_shmem (\d+)/m) || numberIn(memoryStat, /^shmem (\d+)/m),
      throttledPeriods: numberIn(throttling, /^nr_throttled (\d+)/m),
      oomKills: outOfMemoryKills(this.#text("memory.events") ?? this.#text("memory.oom_control") ?? ""),
      refusedForks: pids > 0 ? numberIn(this.#text("pids.events"), /^max (\d+)/m) : 0,
      waitedNanos: withWaits ? this.#waitedNanos() : undefined,
    };
  }

  #waitedNanos(): number {
    const pressure = unlessMissing(() => this.#text("cpu.pressure"), "ENOTSUP");
    if (pressure !== undefined) return 1000 * numberIn(pressure, /^some .* total=(\d+)/);
    return this.#threads().reduce((sum, id) => sum + numberIn(procText(id, "schedstat"), /^\d+ (\d+)/), 0);
  }

  #threads(): readonly number[] {
    return [...new Set([...this.#members("tasks"), ...this.#members("cgroup.threads")])];
  }

  #members(name: string): readonly number[] {
    return (this.#text(name) ?? "").split("\n", MAX_MEMBERS).filter(Boolean).map(Number);
  }

  /** Reads a file from the folder that has `beside`. @returns undefined if no folder has ever had that */
  #text(name: string, beside: string = name): string | undefined {
    if (!this.#paths.has(beside)) {
      const folder = this.#folders.find((one) => existsSync(join(one, beside)));
      this.#paths.set(beside, folder && join(folder, name));
    }
    const path = this.#paths.get(beside);
    return path && readBeginning(path);
  }
}

/** Returns the number that a pattern captures; 0 if it does not match. */
export function numberIn(text: string | undefined, pattern: RegExp): number {
  return Number(pattern.exec(text ?? "")?.[1] ?? 0);
}

function procText(pid: number, name: string): string {
  return unlessMissing(() => readBeginning(`/proc/${pid}/${name}`), "ESRCH") ?? "";
}

const buffer = Buffer.allocUnsafeSlow(4096);

/** The kernel serves these files from memory, so they are read synchronously. */
function readBeginning(path: string): string {
  const descriptor = openSync(path, "r");
  try {
    return buffer.toString("latin1", 0, readSync(descriptor, buffer, 0, buffer.length, null));
  } finally {
    closeSync(descriptor);
  }
}
