/** Reads from /proc how much CPU time programs have used, in ms. */
import { readdirSync, readFileSync } from "node:fs";
import { procText } from "../scripts/fabric/host-processes.js";

/** The unit of times in /proc/stat and /proc/PID/stat. */
const TICK_MS = 10;

/** Returns the user and system time of a process, and if asked that of its children that have ended. */
export function processCpuMs(pid: number, withChildren = false): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return ticksToMs(fields.slice(11, withChildren ? 15 : 13));
}

/** Returns the scheduler's count for the threads that run now. It is exact, unlike the ticks of /proc/PID/stat. */
export function livingThreadsCpuMs(pid: number): number {
  return readdirSync(`/proc/${pid}/task`).reduce(
    (sum, id) => sum + Number(procText(pid, `task/${id}/schedstat`).split(" ")[0]) / 1e6,
    0,
  );
}

/** Returns the time of a dockerd and its containerd, with their children that have ended. */
export function engineCpuMs(dockerd: number): number {
  return enginePids(dockerd).reduce((sum, pid) => sum + processCpuMs(pid, true), 0);
}

/** Returns a dockerd and its containerd. */
export function enginePids(dockerd: number): readonly number[] {
  const children = readdirSync(`/proc/${dockerd}/task`)
    .flatMap((thread) => procText(dockerd, `task/${thread}/children`).split(" ").filter(Boolean))
    .map(Number);
  return [dockerd, ...children.filter((pid) => procText(pid, "comm") === "containerd\n")];
}

/** Returns the time of all cores in programs, the kernel and interrupts. */
export function machineCpuMs(): number {
  const [user, nice, system, , , irq, softirq] = readFileSync("/proc/stat", "utf8").split(/\s+/).slice(1);
  return ticksToMs([user!, nice!, system!, irq!, softirq!]);
}

function ticksToMs(fields: readonly string[]): number {
  return fields.reduce((sum, ticks) => sum + Number(ticks) * TICK_MS, 0);
}
