/**
 * Logs a problem that lasts only once, however often it is found: repetitions are counted, and the count is logged when the problem ends. A
 * line that reports no problem is always logged, and ends the problems with the same subject, such as "containers: Docker Engine 28 is
 * there".
 */
/** The priority of a line, as in syslog(3). */
export type Priority = "err" | "warning" | "notice" | "info";
type Write = (line: string, priority: Priority) => void;

interface LoggedLine {
  line: string;
  readonly subject: string;
  readonly priority: Priority;
  /** The first time that the line was logged, in milliseconds; `last` is the last time. */
  readonly since: number;
  last: number;
  /** How many repetitions were suppressed since the line was last written. */
  count: number;
  /** When the line or its count was last written. */
  toldAt: number;
}

/**
 * A problem that was not reported for this long counts as resolved. A minute spans retries that are seconds apart, without hiding a later
 * recurrence.
 */
const QUIET_MS = 60_000;
/** A lasting problem is logged again hourly, so that it shows in any recent part of the log without flooding it. */
const REMIND_MS = 3_600_000;
/** The most lines that are remembered, which bounds memory and the scan that each new line causes. Further ones are never suppressed. */
const MAX_LINES = 1000;
/**
 * These parts do not make a line a different one: how long something took or will take, how often it happened, and the task's id, since
 * each attempt is a task of its own.
 */
const INCIDENTAL = /\b\d+(\.\d+)? ?(ms|s|min)\b|\b\d+ so far\b|(?<=\btask |\btask \S+ \(ID )[0-9a-z]{25}\b/g;

export class RepeatedLines {
  readonly #write: Write;
  readonly #now: () => number;
  readonly #logged = new Map<string, LoggedLine>();
  #timer: NodeJS.Timeout | undefined;

  constructor(write: Write, now: () => number) {
    this.#write = write;
    this.#now = now;
  }

  add(line: string, priority: Priority): void {
    const now = this.#now();
    this.#expire(now);
    const subject = line.slice(0, line.indexOf(": ") + 1);
    if (priority === "info" || priority === "notice") {
      for (const [key, logged] of this.#logged)
        if (subject !== "" && logged.subject === subject) this.#forget(key, logged, now);
      this.#write(line, priority);
      return;
    }
    const key = line.replaceAll(INCIDENTAL, "");
    const earlier = this.#logged.get(key);
    if (earlier) {
      earlier.line = line;
      earlier.last = now;
      earlier.count++;
      return;
    }
    if (this.#logged.size < MAX_LINES) {
      this.#logged.set(key, { line, subject, priority, since: now, last: now, count: 0, toldAt: now });
      this.#timer ??= setInterval(() => this.#expire(this.#now()), QUIET_MS / 2).unref();
    }
    this.#write(line, priority);
  }

  end(): void {
    for (const logged of this.#logged.values()) this.#flushCount(logged, this.#now());
    this.#logged.clear();
    this.#stopTimer();
  }

  #expire(now: number): void {
    for (const [key, logged] of this.#logged) {
      if (now - logged.last >= QUIET_MS) this.#forget(key, logged, now);
      else if (now - logged.toldAt >= REMIND_MS) this.#flushCount(logged, now);
    }
    if (this.#logged.size === 0) this.#stopTimer();
  }

  #forget(key: string, logged: LoggedLine, now: number): void {
    this.#flushCount(logged, now);
    this.#logged.delete(key);
  }

  #flushCount(logged: LoggedLine, now: number): void {
    if (logged.count > 0) {
      const minutes = Math.max(1, Math.round((logged.last - logged.since) / 60_000));
      const times = logged.count === 1 ? "once more" : `${logged.count} more times`;
      this.#write(`${logged.line} (happened ${times} in ${minutes} min)`, logged.priority);
    }
    logged.count = 0;
    logged.toldAt = now;
  }

  #stopTimer(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
