/** Identifies a process by its id and start time. The id alone may belong to another process by now, but both together cannot. */
import { readdirSync } from "node:fs";
import { readIfExists } from "../../../host/missing-file.js";

export interface ProcessIdentity {
  readonly pid: number;
  /** The start time in clock ticks since the boot: field 22 of /proc/PID/stat. */
  readonly startTicks: number;
}

export interface ProcessStat extends ProcessIdentity {
  /** The state as one letter, such as "R", "S" or "Z". */
  readonly state: string;
  readonly parentPid: number;
  /** The first 15 bytes of the program's name. */
  readonly program: string;
}

/** Parses the text of /proc/PID/stat, see proc(5). The program's name may contain blanks and brackets. */
export function parseStat(text: string): ProcessStat | undefined {
  const open = text.indexOf("(");
  const close = text.lastIndexOf(")");
  if (open < 0 || close < open) return undefined;
  const rest = text.slice(close + 2).split(" ");
  const pid = Number(text.slice(0, open));
  const parentPid = Number(rest[1]);
  const startTicks = Number(rest[19]);
  if (!Number.isInteger(pid) || !Number.isInteger(parentPid) || !Number.isInteger(startTicks)) return undefined;
  return { pid, state: rest[0]!, parentPid, startTicks, program: text.slice(open + 1, close) };
}

export function readStat(pid: number): ProcessStat | undefined {
  return parseStat(readIfExists(`/proc/${pid}/stat`, "ESRCH") ?? "");
}

/** Whether exactly this process still exists and is not a zombie. */
export function isAlive(identity: ProcessIdentity): boolean {
  const stat = readStat(identity.pid);
  return stat !== undefined && stat.startTicks === identity.startTicks && stat.state !== "Z" && stat.state !== "X";
}

/** Sends a signal if exactly this process still exists. @returns whether it did */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): boolean {
  if (!isAlive(identity)) return false;
  try {
    process.kill(identity.pid, signal);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw error;
  }
}

/**
 * Finds the child of `parentPid` whose process id in its own PID namespace is `namespacePid`.
 * @returns undefined when it has ended
 */
export function findChild(parentPid: number, namespacePid: number): ProcessIdentity | undefined {
  for (const pid of childrenOf(parentPid)) {
    if (innermostPid(pid) === namespacePid) return readStat(pid);
  }
  return undefined;
}

/** Lists the children of a process. Kernels without CONFIG_PROC_CHILDREN have no such list, so the parent of every process is read there. */
function childrenOf(parentPid: number): readonly number[] {
  const list = readIfExists(`/proc/${parentPid}/task/${parentPid}/children`, "ESRCH");
  if (list !== undefined) return list.split(" ").filter(Boolean).map(Number);
  if (readStat(parentPid) === undefined) return [];
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => readStat(pid)?.parentPid === parentPid);
}

function innermostPid(pid: number): number | undefined {
  const line = /^NSpid:\s*(.*)$/m.exec(readIfExists(`/proc/${pid}/status`, "ESRCH") ?? "")?.[1];
  return line === undefined ? undefined : Number(line.split(/\s+/).at(-1));
}
