/** Explains in one line why a task is unhealthy. Pure. */

import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { oneLine } from "../../log/one-line.js";
import { hasSecretVariables } from "../../model/secrets/secret-variables.js";
import { withoutOutput } from "../../model/status/program-output.js";
import { writeReport } from "../../model/status/task-report.js";

/** The result of one check. */
export interface CheckResult {
  /** The exit status; undefined when the check was cancelled. */
  readonly status: number | undefined;
  /** The beginning of its output, from standard output and standard error. */
  readonly output: string;
}

/** The number of characters of a check's output that go into the task's status. It is small because statuses are stored in the Raft log and shown in tables. */
const MAX_OUTPUT = 400;

/** Explains why a task is unhealthy. @param last the failed check that reached the limit */
export function unhealthyText(failures: number, last: CheckResult, timeoutMs: number): string {
  const which = failures === 1 ? "the check" : `${failures} checks in a row failed, the last`;
  return writeReport({ failure: { kind: "unhealthy", ...checkResult(which, last, timeoutMs) } }).err;
}

/** Explains why a task that is still starting is not healthy yet. */
export function notYetText(last: CheckResult, timeoutMs: number): string {
  return writeReport({ failure: { kind: "not-healthy-yet", ...checkResult("the last check", last, timeoutMs) } }).err;
}

/** Returns a task's error for its status, which all clients read. A check may print the variables that the task has from secrets. */
export function reportedText(text: string, spec: TaskSpec | undefined): string {
  return hasSecretVariables(spec) ? withoutOutput(text) : text;
}

/** Describes a command's result for a failure. @param subject what the detail begins with, if anything */
export function checkResult(
  subject: string,
  { status, output }: CheckResult,
  timeoutMs: number,
): { readonly detail: string; readonly output?: string } {
  const how = status === undefined ? `took longer than ${secondsText(timeoutMs)}` : `exited with status ${status}`;
  return { detail: subject ? `${subject} ${how}` : how, output: oneLine(output, MAX_OUTPUT) || undefined };
}

function secondsText(ms: number): string {
  return ms < 1000 ? `${ms}ms` : `${Number((ms / 1000).toFixed(3))}s`;
}
