/** Supports a daemon that runs as a sandboxed systemd unit: detects that systemd started this process, and enters the host's mount namespace. */
import { existsSync } from "node:fs";

/** This folder exists only when systemd is process 1, see sd_booted(3). */
const SYSTEMD_FOLDER = "/run/systemd/system";

/**
 * Returns whether this is the process that systemd started for a unit.
 * @param environment its SYSTEMD_EXEC_PID counts, see systemd.exec(5): a process that a unit's process starts inherits the
 * variable, but has another process id
 */
export function isUnitProcess(
  environment: Readonly<Record<string, string | undefined>> = process.env,
  pid: number = process.pid,
  exists: (path: string) => boolean = existsSync,
): boolean {
  return environment.SYSTEMD_EXEC_PID === String(pid) && exists(SYSTEMD_FOLDER);
}
