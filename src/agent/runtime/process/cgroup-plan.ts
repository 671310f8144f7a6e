/** Plans a task's cgroups: their folders, their limits, and the files through which processes join them. This module is pure. */
import { join } from "node:path";
import { type CgroupHierarchy, TASK_CONTROLLERS, type TaskController } from "../../../host/cgroup-hierarchies.js";
import type { ResourceLimits } from "../../../model/task-limits.js";

export interface CgroupFolder {
  readonly hierarchy: CgroupHierarchy;
  readonly path: string;
  /** With cgroup version 2, the controllers that must be enabled in every folder above. */
  readonly enable: readonly TaskController[];
  /** With cgroup version 2, controllers that only count what the task uses, and are enabled if possible. */
  readonly count: readonly string[];
}

export interface CgroupPlan {
  readonly folders: readonly CgroupFolder[];
  readonly writes: readonly { readonly file: string; readonly value: string; readonly optional: boolean }[];
  /** Files of the cgroups that the task's first process joins before it sets up the sandbox. */
  readonly joinFirst: readonly string[];
  /** Files of the cgroups that are joined once the sandbox is set up, because the processes for that must not count against the process limit. */
  readonly joinLast: readonly string[];
  /** The file in which the kernel counts out-of-memory kills. */
  readonly outOfMemoryCounter?: string;
  /** The task's cgroup below which others can be created, so that their processes can be killed separately. */
  readonly killable?: string;
  /** The cgroup for health checks, below `killable`. */
  readonly probes?: string;
  /** The number of processes in the task's cgroups that belong to the agent. */
  readonly ownProcesses: number;
}

/** The name of the cgroup for health checks, below the task's. */
const PROBE_CGROUP = "probe";
/** The agent's own processes that stay in the task's cgroup: the supervisor, and the shell that runs health checks. */
const SUPERVISOR = 1;
const PROBER = 1;
/** The period of the CPU quota, which is the kernel's default (Documentation/scheduler/sched-bwc.rst). */
const CPU_PERIOD_US = 100_000;
/** The controllers that are enabled for accounting even when the task has no limit. */
const ACCOUNTING_CONTROLLERS = ["memory", "pids", "io"];
/** The smallest CPU quota that the kernel accepts. */
const MIN_QUOTA_US = 1000;

/**
 * Plans the cgroups of a task.
 * @param relativePath the path below each hierarchy's mount point, such as "tswarm/NODE/TASK"
 * @param fail called with the reason when a limit cannot be enforced here
 * @param hasProbes whether the task has a health check
 */
export function planCgroups(
  hierarchies: readonly CgroupHierarchy[],
  relativePath: string,
  limits: ResourceLimits,
  fail: (reason: string) => never,
  hasProbes = false,
): CgroupPlan {
  const limited: Readonly<Record<TaskController, boolean>> = {
    cpu: limits.nanoCpus > 0,
    memory: limits.memoryBytes > 0,
    pids: limits.pids > 0,
    freezer: false,
  };
  const folders = hierarchies.map((hierarchy) => {
    const has = (name: string) => hierarchy.version === 2 && hierarchy.controllers.has(name);
    const enable = TASK_CONTROLLERS.filter((name) => limited[name] && has(name));
    const count = ACCOUNTING_CONTROLLERS.filter((name) => has(name) && !enable.some((one) => one === name));
    return { hierarchy, path: join(hierarchy.mountPoint, relativePath), enable, count };
  });
  const find = (name: TaskController) => folders.find((folder) => folder.hierarchy.controllers.has(name));
  const need = (name: TaskController, what: string) =>
    find(name) ??
    fail(
      `a ${what} limit needs the cgroup controller "${name}", which this node does not have; enable the controller on the node, or remove the limit`,
    );
  const writes: { file: string; value: string; optional: boolean }[] = [];
  const write = (folder: CgroupFolder, name: string, value: string | number, optional = false) =>
    writes.push({ file: join(folder.path, name), value: String(value), optional });

  if (limited.cpu) {
    const folder = need("cpu", "CPU");
    const quotaUs = Math.max(MIN_QUOTA_US, Math.round((limits.nanoCpus * CPU_PERIOD_US) / 1e9));
    if (folder.hierarchy.version === 2) write(folder, "cpu.max", `${quotaUs} ${CPU_PERIOD_US}`);
    else {
      write(folder, "cpu.cfs_period_us", CPU_PERIOD_US);
      write(folder, "cpu.cfs_quota_us", quotaUs);
    }
  }
  if (limited.memory) planMemory(need("memory", "memory"), limits, write);
  else if (limits.swapBytes !== undefined && limits.swapBytes >= 0) fail("a swap limit needs a memory limit");
  if (limits.memorySwappiness !== undefined && limits.memorySwappiness >= 0) {
    const folder = need("memory", "swappiness");
    if (folder.hierarchy.version === 2) fail("cgroup v2 does not support swappiness");
    write(folder, "memory.swappiness", limits.memorySwappiness);
  }
  const ownProcesses = SUPERVISOR + (hasProbes ? PROBER : 0);
  if (limited.pids) write(need("pids", "process"), "pids.max", limits.pids + ownProcesses);

  const counting = find("pids");
  const procs = (folder: CgroupFolder) => join(folder.path, "cgroup.procs");
  const memory = find("memory");
  // The preferred cgroup is one whose processes can be killed all at once, or can at least be frozen first.
  const killable = (folders.find(({ hierarchy }) => hierarchy.version === 2) ?? find("freezer") ?? folders[0])?.path;
  if (hasProbes && !killable)
    fail(
      "a health check needs cgroups, which this node does not have; mount cgroups on the node, or remove the health check",
    );
  return {
    ...(killable ? { killable } : {}),
    ...(hasProbes && killable ? { probes: join(killable, PROBE_CGROUP) } : {}),
    ownProcesses,
    folders,
    writes,
    joinFirst: folders.filter((folder) => folder !== counting).map(procs),
    joinLast: counting ? [procs(counting)] : [],
    outOfMemoryCounter:
      memory && join(memory.path, memory.hierarchy.version === 2 ? "memory.events" : "memory.oom_control"),
  };
}

/**
 * Plans the memory limits. Without a swap limit, a task may use as much swap as memory, as in Docker. A kernel without swap accounting
 * limits only memory.
 */
function planMemory(
  folder: CgroupFolder,
  limits: ResourceLimits,
  write: (folder: CgroupFolder, name: string, value: string | number, optional?: boolean) => void,
): void {
  const { memoryBytes, swapBytes } = limits;
  const swap = swapBytes ?? memoryBytes;
  if (folder.hierarchy.version === 2) {
    write(folder, "memory.max", memoryBytes);
    write(folder, "memory.swap.max", swap < 0 ? "max" : swap, true);
  } else {
    write(folder, "memory.limit_in_bytes", memoryBytes);
    if (swap >= 0) write(folder, "memory.memsw.limit_in_bytes", memoryBytes + swap, true);
  }
}

/** The number of out-of-memory kills in the text of memory.events (v2) or memory.oom_control (v1). */
export function outOfMemoryKills(text: string): number {
  return Number(/^oom_kill (\d+)$/m.exec(text)?.[1] ?? 0);
}
