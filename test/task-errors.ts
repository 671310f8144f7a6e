/** The errors that an agent writes into a task's status. */
import { type CheckResult, notYetFailure, unhealthyFailure } from "../src/agent/health/health-text.js";
import type { TaskExit } from "../src/agent/runtime/contract.js";
import { writeFailure } from "../src/model/status/task-failure.js";

export function exitError({ code, message }: TaskExit): string {
  return writeFailure({ kind: "exit", exitStatus: code, detail: message });
}

export function unhealthyText(failures: number, last: CheckResult, timeoutMs: number): string {
  return writeFailure(unhealthyFailure(failures, last, timeoutMs));
}

export function notYetText(last: CheckResult, timeoutMs: number): string {
  return writeFailure(notYetFailure(last, timeoutMs));
}
