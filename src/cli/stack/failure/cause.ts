/** Finds the task that shows why a deployment has failed, and reads its log before an undo removes it. */
import type { DeploymentFailure } from "../../../api/generated/tswarm/v1/deployments.js";
import { errorExcerpt } from "../../../model/logs/error-excerpt.js";
import { hasFailedAtStep, readUpdateFailure } from "../../../model/status/update-report.js";
import { describeUpdateFailure } from "../../../model/status/update-wording.js";
import type { Connection } from "../../../operations/connection.js";
import { unlessFailed } from "../../../operations/failure.js";
import { listTasks, taskName } from "../../../operations/objects.js";
import { lastLines, stepFailure, type TaskFailure } from "../../../rollout/progress/task-failure.js";
import type { Invocation } from "../../invocation.js";
import { namesOf } from "../../names.js";
import { visible } from "../../render/table.js";

/** The number of log lines shown for a failed task: enough for its last error, without burying the message. */
const SHOWN_LINES = 10;
/** A stack trace may follow the error. */
const READ_LINES = 200;

export interface FailureCause {
  readonly failure: DeploymentFailure;
  readonly task?: TaskFailure | undefined;
  /** "shop_web.1 on host1"; empty without a task. */
  readonly place: string;
  readonly log: readonly string[];
}

export async function readCause(
  invocation: Invocation,
  connection: Connection,
  failure: DeploymentFailure,
): Promise<FailureCause> {
  const task = await unlessFailed(taskOf(connection, failure));
  if (!task) return { failure, place: "", log: [] };
  const nodeOf = await unlessFailed(namesOf(invocation, connection, "node", [task.nodeId]));
  const place = task.name + (task.nodeId === "" || !nodeOf ? "" : ` on ${nodeOf(task.nodeId)}`);
  const log = errorExcerpt(await lastLines(connection, task.id, READ_LINES, invocation.terminal.now), SHOWN_LINES);
  return { failure, task, place, log };
}

async function taskOf(connection: Connection, failure: DeploymentFailure): Promise<TaskFailure | undefined> {
  const { report } = readUpdateFailure(failure);
  if (failure.service !== "" && hasFailedAtStep(report)) return stepFailure(connection, failure.service);
  const { kind, taskId = "" } = report?.cause?.blocker ?? {};
  if (kind !== "check" && kind !== "route") return failure.task;
  // The task that the update has waited for still runs, and any that has failed is older.
  const [task] = await listTasks(connection, { idPrefixes: [taskId] });
  return task && { id: task.id, name: taskName(task), nodeId: task.nodeId, reason: "" };
}

/** Returns the leader's message with the failed task and its node. */
export function causeText({ failure, task, place }: FailureCause): string {
  const taskId = (id: string): string => (id === task?.id ? task.name : id);
  const message = describeUpdateFailure(readUpdateFailure(failure), { taskId });
  const isStep = hasFailedAtStep(readUpdateFailure(failure).report);
  return !task || isStep || failure.message.includes(task.name) || task.reason === ""
    ? message
    : `${message}; task ${place}: ${task.reason}`;
}

/** Prints the log, for a command that words the outcome itself. @returns {@link causeText} */
export function showCause({ terminal }: Invocation, cause: FailureCause): string {
  if (cause.log.length > 0) terminal.writeError(`the last lines of task ${visible(cause.place)}:\n`);
  for (const line of cause.log) terminal.writeError(`  ${visible(line)}\n`);
  return causeText(cause);
}

export async function explainFailure(
  invocation: Invocation,
  connection: Connection,
  failure: DeploymentFailure,
): Promise<string> {
  return showCause(invocation, await readCause(invocation, connection, failure));
}
