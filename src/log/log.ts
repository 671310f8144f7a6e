/**
 * Writes a daemon's log to standard error, with one line for each event. For the journal the lines have syslog's priorities and no time,
 * since the journal has its own; anywhere else each line begins with the time and the program.
 */
import { fstatSync } from "node:fs";
import { format } from "node:util";
import { DEFAULT_LOG_LEVEL, type LogLevel } from "./level.js";
import { logLine } from "./log-line.js";
import { type Priority, RepeatedLines } from "./repeated-lines.js";
import { stackOf } from "./stack-trace.js";

export interface Log {
  (line: string, priority?: Priority): void;
  /**
   * Present only at the debug level, so that `log.debug?.(…)` does not even build its text otherwise. Debug lines never contain secrets,
   * tokens or environment values.
   */
  readonly debug?: ((line: string) => void) | undefined;
}

/** The numeric priorities of <syslog.h>. */
const PRIORITIES: Readonly<Record<Priority | "debug", number>> = { err: 3, warning: 4, notice: 5, info: 6, debug: 7 };
/** The highest numeric priority that each level lets through. */
const THRESHOLDS: Readonly<Record<LogLevel, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

type Output = Pick<NodeJS.WritableStream, "write">;

export interface LogOptions {
  /**
   * The name of the program, which begins each line where the journal does not read it. Undefined for a process whose parent copies the
   * lines to its own log: they are then written bare, repetitions included.
   */
  readonly part: string | undefined;
  readonly isJournal: boolean;
  readonly now?: () => number;
}

export interface LogSink {
  readonly log: Log;
  /** Changes the level, which is "info" at first. */
  readonly setLevel: (level: LogLevel) => void;
  /** Flushes the counts of suppressed lines. Nothing may be logged after that. */
  readonly end: () => void;
}

export function logTo(output: Output, { part, isJournal, now = Date.now }: LogOptions): LogSink {
  let threshold = THRESHOLDS[DEFAULT_LOG_LEVEL];
  const write = (line: string, priority: Priority | "debug") => {
    if (PRIORITIES[priority] > threshold) return;
    const source = part === undefined ? "" : `${new Date(now()).toISOString()} ${part}: `;
    const begin = isJournal ? `<${PRIORITIES[priority]}>` : `${source}${priority === "debug" ? "debug: " : ""}`;
    output.write(`${begin}${logLine(line)}\n`);
  };
  const repeated = new RepeatedLines(write, now);
  const log: Log = (line, priority = "info") =>
    part === undefined ? write(line, priority) : repeated.add(line, priority);
  const setLevel = (level: LogLevel) => {
    threshold = THRESHOLDS[level];
    Object.assign(log, { debug: level === "debug" ? (line: string) => write(line, "debug") : undefined });
  };
  return { log, setLevel, end: () => repeated.end() };
}

/**
 * Routes what would otherwise reach standard error unfiltered: the warnings of Node.js and of libraries, which use the console, and
 * uncaught errors.
 * @param crash reports an uncaught error, given with its stack, and exits
 */
export function captureStrayOutput(log: Log, crash: (text: string) => never): void {
  console.warn = (...values: unknown[]) => log(format(...values), "warning");
  console.error = console.warn;
  process.on("uncaughtException", (error: unknown) => crash(stackOf(error)));
}

/** Whether the journal reads a file descriptor; see JOURNAL_STREAM in systemd.exec(5). */
export function isJournal(
  fd: number,
  environment: Readonly<Record<string, string | undefined>> = process.env,
): boolean {
  const stream = environment.JOURNAL_STREAM;
  if (!stream) return false;
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return stream === `${dev}:${ino}`;
}
