/** Describes how a task ended, and converts signals between names and numbers as signal(7) lists them. This module is pure. */
import { formatBytes } from "../../../api/byte-size.js";
import type { TaskExit } from "../contract.js";
import { signalOfStatus } from "./signals.js";

/** The exit status of a task whose supervisor recorded none: the supervisor was killed, and its end killed the command. */
export const LOST_SUPERVISOR_STATUS = 137;

/** Describes how a task ended. @param outOfMemoryKills how often the kernel killed a process of the task for lack of memory */
export function describeExit(status: number, outOfMemoryKills: number, memoryLimitBytes: number): TaskExit {
  const signal = signalOfStatus(status);
  const exit: TaskExit = signal ? { code: status, signal } : { code: status };
  if (outOfMemoryKills === 0 || status === 0) return exit;
  const limit = memoryLimitBytes > 0 ? ` at ${formatBytes(memoryLimitBytes)}` : "";
  const what = status === LOST_SUPERVISOR_STATUS ? "killed" : "a process of it was killed";
  return { ...exit, message: `out of memory: ${what}${limit}` };
}
