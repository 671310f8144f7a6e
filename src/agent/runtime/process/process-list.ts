/** Lists the processes of a task with the columns of `ps -ef`, as `docker top` does for a container. */
import { readFileSync } from "node:fs";
import type { ProcessTable } from "../contract.js";
import { type ProcessFacts, readProcess, readProcessFile, TICKS_PER_SECOND } from "./procfs.js";

const TITLES = ["UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD"];
/** The limits on rows and on the length of a command, which together keep the response below gRPC's default message limit of 4 MiB. */
const MAX_ROWS = 1000;
const MAX_COMMAND_LENGTH = 1000;
const DAY_MS = 86_400_000;
/** The first of the major numbers of pseudo-terminals, see devices.txt in the kernel's documentation. */
const FIRST_PTS_MAJOR = 136;

export interface ListFacts {
  readonly nowMs: number;
  /** When the machine was started, in milliseconds since 1970. */
  readonly bootMs: number;
  readonly userName: (uid: number) => string;
}

/**
 * Returns a table of processes.
 * @param pids the process ids, in the order in which they are shown
 * @param isOwn whether a command line belongs to one of the agent's own shells, which are left out
 */
export function listProcesses(
  pids: readonly number[],
  userName: ListFacts["userName"],
  isOwn: (command: string) => boolean,
): ProcessTable {
  const bootSeconds = /^btime (\d+)$/m.exec(readFileSync("/proc/stat", "utf8"))?.[1];
  const facts = { nowMs: Date.now(), bootMs: Number(bootSeconds) * 1000, userName };
  const rows: string[][] = [];
  for (const pid of pids) {
    const found = readProcess(pid);
    if (!found) continue;
    const command = commandText(readProcessFile(pid, "cmdline") ?? "", found.program);
    if (isOwn(command)) continue;
    if (rows.length === MAX_ROWS) {
      rows.push([...TITLES.slice(1).map(() => ""), `(only the first ${MAX_ROWS} processes are shown)`]);
      break;
    }
    rows.push(processRow(found, command, facts));
  }
  return { titles: TITLES, rows };
}

export function processRow(found: ProcessFacts, command: string, { nowMs, bootMs, userName }: ListFacts): string[] {
  const cpuSeconds = found.cpuTicks / TICKS_PER_SECOND;
  const startMs = bootMs + (found.startTicks * 1000) / TICKS_PER_SECOND;
  const share = Math.min(99, Math.floor((cpuSeconds * 100_000) / Math.max(1000, nowMs - startMs)));
  return [
    userName(found.uid),
    String(found.pid),
    String(found.parentPid),
    String(share),
    startText(startMs, nowMs),
    terminalName(found.terminal),
    clockText(Math.floor(cpuSeconds)),
    command,
  ];
}

/** Returns the command line. A process without one, such as a kernel thread or a zombie, has its program's name in brackets. */
function commandText(commandLine: string, program: string): string {
  const text = commandLine.replace(/\0+$/, "").replaceAll("\0", " ");
  return text === "" ? `[${program}]` : text.slice(0, MAX_COMMAND_LENGTH);
}

/** Formats a start time as "14:05", or as "Jan31" if it is a day or more ago. */
function startText(startMs: number, nowMs: number): string {
  const start = new Date(startMs);
  if (nowMs - startMs < DAY_MS) return `${two(start.getHours())}:${two(start.getMinutes())}`;
  return `${start.toLocaleString("en-US", { month: "short" })}${two(start.getDate())}`;
}

/**
 * Returns the name of a terminal. Its device number contains the lower 8 bits of the minor number first, then the 12 bits of the major
 * number, then the rest of the minor number.
 */
function terminalName(device: number): string {
  const major = (device >> 8) & 0xfff;
  const minor = (device & 0xff) | ((device >>> 12) & 0xfff00);
  if (device === 0) return "?";
  return major >= FIRST_PTS_MAJOR && major < FIRST_PTS_MAJOR + 8
    ? `pts/${(major - FIRST_PTS_MAJOR) * 256 + minor}`
    : `${major}:${minor}`;
}

function clockText(seconds: number): string {
  return [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60].map(two).join(":");
}

function two(number: number): string {
  return String(number).padStart(2, "0");
}
