/**
 * Writes a daemon's log to standard error, with one line for each event. For the journal the lines have syslog's priorities and no time,
 * since the journal has its own; anywhere else each line begins with the time and the program.
 */
import { fstatSync } from "node:fs";
import { type Priority, RepeatedLines } from "./repeated-lines.js";

export type Log = (line: string, priority?: Priority) => void;

/** The numeric priorities of <syslog.h>. */
const LEVELS: Readonly<Record<Priority, number>> = { err: 3, warning: 4, notice: 5, info: 6 };

type Output = Pick<NodeJS.WritableStream, "write">;

export interface LogOptions {
  /** The name of the program, which begins each line where the journal does not read it. */
  readonly part: string;
  readonly isJournal: boolean;
  readonly now?: () => number;
}

export interface LogSink {
  readonly log: Log;
  /** Flushes the counts of suppressed lines. Nothing may be logged after that. */
  readonly end: () => void;
}

export function logTo(output: Output, { part, isJournal, now = Date.now }: LogOptions): LogSink {
  const write = (line: string, priority: Priority) => {
    // Each event is one line, even when the text of an error has several.
    const text = line.replaceAll(/\s*\n\s*/g, " ");
    const begin = isJournal ? `<${LEVELS[priority]}>` : `${new Date(now()).toISOString()} ${part}: `;
    output.write(`${begin}${text}\n`);
  };
  const repeated = new RepeatedLines(write, now);
  return {
    log: (line, priority = "info") => repeated.add(line, priority),
    end: () => repeated.end(),
  };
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
