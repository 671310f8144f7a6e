/** Reads from /proc how much memory a program has. */
import { readFileSync } from "node:fs";

/** @param field of /proc/PID/status; VmHWM is the highest resident memory so far */
export function statusMib(pid: number, field: "VmRSS" | "VmHWM" | "RssAnon"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(status)![1]) / 1024;
}
