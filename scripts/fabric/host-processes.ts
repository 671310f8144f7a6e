/** Finds processes of a host in /proc. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

/** Returns all processes of a node's tasks, including their supervisors and its ingress proxy, which keep running without the daemon. */
export function taskProcesses(nodeId: string, stateDir: string): readonly number[] {
  return readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry) && isTaskProcess(entry, nodeId.slice(0, 8), stateDir))
    .map(Number);
}

/** Kills the processes in the cgroups of a node's tasks, so that nothing waits for their grace periods. */
export function killTaskCgroups(nodeId: string): void {
  const pids = readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry))
    .map(Number);
  for (const pid of pids) if (procText(pid, "cgroup").includes(`/tswarm/${nodeId.slice(0, 8)}/`)) killIfThere(pid);
}

/** Kills a process, which may have ended already, for example together with another one that was killed. */
export function killIfThere(pid: number, signal: NodeJS.Signals = "SIGKILL"): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

/** Returns whether a process belongs to a task: it is in a cgroup of the node's tasks, or its working folder is a task's or the proxy's. */
function isTaskProcess(entry: string, nodeId: string, stateDir: string): boolean {
  try {
    const groups = readFileSync(`/proc/${entry}/cgroup`, "utf8");
    if (groups.includes(`/tswarm/${nodeId}/`)) return true;
    const folder = readlinkSync(`/proc/${entry}/cwd`);
    return folder.startsWith(`${stateDir}/tasks/`) || folder === `/run/tswarm/${nodeId}/proxy/root`;
  } catch (error) {
    // The process has ended meanwhile, or is a kernel thread.
    if (["ENOENT", "ESRCH", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
}

/** @returns the child of a process whose command line names the program */
export function childRunning(parent: number, program: string): number | undefined {
  const children = procText(parent, `task/${parent}/children`).trim().split(" ").filter(Boolean).map(Number);
  return children.find((pid) => procText(pid, "cmdline").split("\0").includes(program));
}

/** @returns an empty text for a process that has ended */
export function procText(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
    throw error;
  }
}

/** @returns the arguments of a process, separated by spaces, or an empty text for a process that has ended */
export function commandLine(pid: number): string {
  return procText(pid, "cmdline").replaceAll("\0", " ");
}

/** Returns the resident memory of a process in MiB. */
export function memoryOf(pid: number): number {
  const [, kib] = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))!;
  return Math.round(Number(kib) / 1024);
}
