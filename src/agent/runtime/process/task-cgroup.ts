/** Creates, limits, empties and removes the cgroups of one task. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { mkdir, readFile, rmdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type CgroupHierarchy, findHierarchies } from "../../../host/cgroup-hierarchies.js";
import { readIfExists, unlessMissing } from "../../../host/missing-file.js";
import { TaskError } from "../contract.js";
import type { CgroupPlacement } from "./cgroup-placement.js";
import { type CgroupPlan, outOfMemoryKills } from "./cgroup-plan.js";

/** The timeout for killed processes to exit. It is generous, because a process in uninterruptible sleep exits only when its system call returns. */
const EMPTY_DEADLINE_MS = 10_000;
/** The interval for polling a cgroup. It is short because killed processes normally exit within milliseconds, and every stop waits for it. */
const POLL_INTERVAL_MS = 5;
/** The limit on attempts to remove a cgroup. They take about a second in all, far longer than an emptied cgroup normally stays busy. */
const REMOVE_ATTEMPTS = 200;

export function readHierarchies(): readonly CgroupHierarchy[] {
  return findHierarchies(readFileSync("/proc/self/mountinfo", "utf8"), (mountPoint) =>
    readFileSync(join(mountPoint, "cgroup.controllers"), "utf8").split(/\s+/).filter(Boolean),
  );
}

/**
 * Creates the folders and writes the limits. This is idempotent.
 * @throws TaskError, fatal when a limit cannot be set
 */
export async function createCgroups(plan: CgroupPlan, label: string): Promise<void> {
  for (const { hierarchy, path, enable, count } of plan.folders) {
    await makeFolder(path);
    if (enable.length + count.length === 0) continue;
    const on = new Set(readUnlessGone(join(path, "cgroup.controllers"))?.split(/\s+/));
    const missing = (names: readonly string[]) => names.filter((name) => !on.has(name));
    if (missing(enable).length > 0) await enableControllers(hierarchy.mountPoint, path, enable, label);
    // Errors are ignored, because a task also runs when its usage is not counted.
    if (missing(count).length > 0) await enableControllers(hierarchy.mountPoint, path, count, label).catch(() => {});
  }
  if (plan.probes) await makeFolder(plan.probes);
  for (const { file, value, optional } of plan.writes) {
    try {
      await writeFile(file, value, { flag: "r+" });
    } catch (error) {
      // A kernel without swap accounting has no such file.
      if (optional && (error as NodeJS.ErrnoException).code === "ENOENT") continue;
      throw new TaskError(`${label}: cannot set the limit ${value} in ${file}: ${(error as Error).message}`, true);
    }
  }
}

/** Creates a folder and its parents. It retries, because the removal of another task may delete an empty parent between two steps of mkdir -p. */
async function makeFolder(path: string): Promise<void> {
  for (let attempt = 1; !existsSync(path); attempt++) {
    try {
      await mkdir(path, { recursive: true });
      return;
    } catch (error) {
      if (!isGone(error) || attempt >= 5) throw error;
    }
  }
}

/** Enables controllers in each folder from the root of the hierarchy down to the parent of `path`. */
async function enableControllers(
  mountPoint: string,
  path: string,
  controllers: readonly string[],
  label: string,
): Promise<void> {
  const above: string[] = [];
  for (let folder = dirname(path); folder.length >= mountPoint.length; folder = dirname(folder)) above.unshift(folder);
  await clearRoot(mountPoint);
  for (const folder of above) {
    const file = join(folder, "cgroup.subtree_control");
    const on = new Set((await readFile(file, "utf8")).split(/\s+/));
    const missing = controllers.filter((name) => !on.has(name));
    if (missing.length === 0) continue;
    const words = missing.map((name) => `+${name}`).join(" ");
    try {
      await writeFile(file, words, { flag: "r+" });
    } catch (error) {
      throw new TaskError(`${label}: cannot write "${words}" to ${file}: ${(error as Error).message}`, true);
    }
  }
}

/** The cgroup into which processes are moved when they prevent controllers from being enabled. Container engines use the same name for it. */
const INIT_CGROUP = "init";
/** The limit on rounds of moving processes, so that a program that keeps forking cannot block the start of a task for ever. */
const CLEAR_ROUNDS = 20;

/**
 * Moves all processes out of the topmost cgroup. The kernel enables no controllers below a cgroup that has processes of its own, except for
 * the real root, which alone has no `cgroup.type`. In a container, the topmost visible cgroup is an ordinary one with all processes in it,
 * so they are moved into one below.
 */
async function clearRoot(mountPoint: string): Promise<void> {
  if (!existsSync(join(mountPoint, "cgroup.type"))) return;
  const inner = join(mountPoint, INIT_CGROUP);
  // A process that forks in the meantime leaves another one behind, so this takes several rounds.
  for (let round = 0; round < CLEAR_ROUNDS; round++) {
    const pids = processesIn([mountPoint]);
    if (pids.size === 0) return;
    await makeFolder(inner);
    for (const pid of pids) await writeIfThere(join(inner, "cgroup.procs"), String(pid));
  }
}

/** How often the kernel killed a process of the task because its memory was used up. */
export function countOutOfMemoryKills(plan: CgroupPlan): number {
  if (!plan.outOfMemoryCounter) return 0;
  return outOfMemoryKills(readUnlessGone(plan.outOfMemoryCounter) ?? "");
}

/**
 * Kills all processes in the cgroups until none is left.
 * @throws TaskError (not fatal) that names the processes that did not end
 */
export async function emptyCgroups(folders: readonly string[], label: string): Promise<void> {
  const deadline = performance.now() + EMPTY_DEADLINE_MS;
  for (let round = 0; ; round++) {
    const pids = processesIn(folders);
    if (pids.size === 0) return;
    if (performance.now() > deadline) {
      throw new TaskError(`${label}: processes ${[...pids].join(", ")} are still running after SIGKILL`, false);
    }
    // Processes that are killed because their PID namespace has ended disappear by themselves in the first rounds.
    if (round >= 2) await killAll(folders, pids);
    await pause(POLL_INTERVAL_MS);
  }
}

/** Returns the cgroups below another one, for example those of health checks. */
export function innerCgroups(folder: string): readonly string[] {
  // A folder has two links of its own and one for each subfolder. Most tasks' cgroups have no subfolder, and a long list of files.
  if ((statSync(folder, { throwIfNoEntry: false })?.nlink ?? 0) <= 2) return [];
  const entries = unlessMissing(() => readdirSync(folder, { withFileTypes: true }), "ENODEV") ?? [];
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(folder, name));
}

/** Returns the ids of the task's processes in the agent's own PID namespace, including the supervisor's. */
export function taskPids({ joinFirst, joinLast, killable }: CgroupPlan): readonly number[] {
  // Processes that only help a command to enter the task are not in the cgroup that is joined last.
  const own = (joinLast.length > 0 ? joinLast : joinFirst.slice(0, 1)).map(dirname);
  const folders = [...own, ...(killable === undefined ? [] : innerCgroups(killable))];
  return [...processesIn(folders)].sort((a, b) => a - b);
}

/** Removes a cgroup below a task's; processes that still run in it are moved to the task's own cgroup. */
export async function dissolveCgroup(folder: string): Promise<void> {
  for (let attempt = 1; attempt <= REMOVE_ATTEMPTS && !(await removeIfEmpty(folder)); attempt++) {
    for (const pid of processesIn([folder])) await writeIfThere(join(folder, "../cgroup.procs"), String(pid));
    await pause(POLL_INTERVAL_MS);
  }
}

/**
 * Kills all processes in the cgroups. They are frozen first, so that none can fork faster than it is killed; a killed process ends when it
 * is thawed.
 */
async function killAll(folders: readonly string[], pids: ReadonlySet<number>): Promise<void> {
  for (const folder of folders) await writeIfThere(join(folder, "cgroup.kill"), "1");
  for (const folder of folders) await writeIfThere(join(folder, "freezer.state"), "FROZEN");
  for (const pid of new Set([...pids, ...processesIn(folders)])) {
    try {
      process.kill(pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
  for (const folder of folders) await writeIfThere(join(folder, "freezer.state"), "THAWED");
}

/** Removes the task's empty cgroups, and those above them that belong to the executor if nothing else is in them. */
export async function removeCgroups(
  hierarchies: readonly CgroupHierarchy[],
  { cgroup, keptAbove }: CgroupPlacement,
  label: string,
): Promise<void> {
  for (const { mountPoint } of hierarchies) {
    await removeFolder(join(mountPoint, cgroup), label);
    let parent = dirname(cgroup);
    while (parent !== keptAbove && (await removeIfEmpty(join(mountPoint, parent)))) parent = dirname(parent);
  }
}

/** Removes a cgroup and those below it. It retries, because the kernel returns EBUSY for a moment after the last process has ended. */
async function removeFolder(path: string, label: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    for (const inner of innerCgroups(path)) await removeIfEmpty(inner);
    if (await removeIfEmpty(path)) return;
    if (attempt >= REMOVE_ATTEMPTS) throw new TaskError(`${label}: ${path} is empty but still busy`, false);
    await pause(POLL_INTERVAL_MS);
  }
}

async function removeIfEmpty(path: string): Promise<boolean> {
  try {
    await rmdir(path);
    return true;
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (isGone(error)) return true;
    if (code === "EBUSY" || code === "ENOTEMPTY") return false;
    throw error;
  }
}

function processesIn(folders: readonly string[]): ReadonlySet<number> {
  const lists = folders.map((folder) => readUnlessGone(join(folder, "cgroup.procs")) ?? "");
  const pids = lists.flatMap((list) => list.split("\n").filter(Boolean).map(Number));
  // 0 stands for a process outside the agent's own PID namespace: it cannot be addressed, and kill(0) means something else.
  return new Set(pids.filter((pid) => pid > 0));
}

/**
 * Reads a file, or returns undefined if it no longer exists. The kernel serves these files from memory, so they are read synchronously:
 * going through another thread costs many times as much.
 */
function readUnlessGone(file: string): string | undefined {
  return readIfExists(file, "ENODEV");
}

async function writeIfThere(file: string, value: string): Promise<void> {
  try {
    await writeFile(file, value, { flag: "r+" });
  } catch (error) {
    if (!isGone(error) && (error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

/** Whether an error means that the cgroup was removed. The kernel answers ENODEV when that happens during the call. */
function isGone(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "ENODEV";
}
