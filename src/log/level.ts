/** The log levels, as in dockerd's --log-level, and the file through which tswarmd passes its level to the manager. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];
export const DEFAULT_LOG_LEVEL: LogLevel = "info";

/**
 * Returns the file that holds a manager's log level; it is absent for the default. A flag would not do: a manager in a systemd unit keeps
 * running when tswarmd restarts with another level.
 */
export function logLevelFile(managerDir: string): string {
  return join(managerDir, "log-level");
}

/** Reads a manager's log level. A file that cannot be read, or names no level, means the default. */
export function readLogLevel(managerDir: string): LogLevel {
  const file = logLevelFile(managerDir);
  try {
    const text = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
    return LOG_LEVELS.find((level) => level === text) ?? DEFAULT_LOG_LEVEL;
  } catch {
    return DEFAULT_LOG_LEVEL;
  }
}
