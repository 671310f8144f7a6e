/** Reads what /proc says about one process, see proc(5). */
import { statSync } from "node:fs";
import { readIfExists } from "../../../host/missing-file.js";
import { type ProcessStat, parseStat } from "./process-identity.js";

/** USER_HZ from the kernel's headers, which is the same on x86 and ARM. */
export const TICKS_PER_SECOND = 100;

export interface ProcessFacts extends ProcessStat {
  readonly uid: number;
  /** The device number of its terminal, 0 for none. */
  readonly terminal: number;
  /** The CPU time that the process has used, in clock ticks. */
  readonly cpuTicks: number;
  /** The CPU time of children that have ended and that the process has waited for, in clock ticks. */
  readonly childrenCpuTicks: number;
}

/**
 * Reads a process's /proc/PID/stat and its owner.
 * @returns undefined when the process has ended
 */
export function readProcess(pid: number): ProcessFacts | undefined {
  const text = readProcessFile(pid, "stat");
  if (text === undefined) return undefined;
  const uid = statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid;
  return uid === undefined ? undefined : parseProcess(text, uid);
}

/** Parses the text of /proc/PID/stat; returns undefined when it is malformed. */
export function parseProcess(text: string, uid: number): ProcessFacts | undefined {
  const stat = parseStat(text);
  if (!stat) return undefined;
  // The program's name may contain blanks and brackets, so fields are counted from its end, beginning with the third.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const field = (number: number) => Number(fields[number - 3]);
  return {
    ...stat,
    uid,
    terminal: field(7),
    cpuTicks: field(14) + field(15),
    childrenCpuTicks: field(16) + field(17),
  };
}

/**
 * Reads a file below /proc/PID.
 * @returns undefined when the process has ended, or when this agent may not read the file
 */
export function readProcessFile(pid: number, name: string): string | undefined {
  return readIfExists(`/proc/${pid}/${name}`, "ESRCH", "EACCES", "EPERM");
}
