/** Finds the task that shows why a deployment has failed, and reads its log before an undo removes it. */
import type { DeploymentFailure } from "../../../api/generated/tswarm/v1/deployments.js";
import { errorExcerpt } from "../../../model/logs/error-excerpt.js";
import { hasFailedAtStep, readUpdateFailure } from "../../../model/status/update-report.js";
import {
  causeClauses,
  errorText,
  type FindTask,
  failedTaskText,
  SLOW_ROLLBACK,
  withArticle,
} from "../../../model/status/update-wording.js";
import { clausesOf } from "../../../model/text/message-parts.js";
import type { Connection } from "../../../operations/connection.js";
import { unlessFailed } from "../../../operations/failure.js";
import { listTasks, taskName } from "../../../operations/objects.js";
import { lastLines, stepFailure, type TaskFailure } from "../../../rollout/progress/task-failure.js";
import type { Invocation } from "../../invocation.js";
import { namesOf } from "../../names.js";
import { visible } from "../../render/table.js";
import {
  failureHeadline,
  READ_LOG_LINES,
  reportClauses,
  SHOWN_LOG_LINES,
  shownFailure,
  shownStartFailure,
} from "../../service/progress/failure-text.js";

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
  const log = errorExcerpt(
    await lastLines(connection, task.id, READ_LOG_LINES, invocation.terminal.now),
    SHOWN_LOG_LINES,
  );
  return { failure, task, place, log };
}

async function taskOf(connection: Connection, failure: DeploymentFailure): Promise<TaskFailure | undefined> {
  const { report } = readUpdateFailure(failure);
  if (failure.service !== "" && hasFailedAtStep(report)) return stepFailure(connection, failure.service);
  const { taskId = "" } = report?.cause?.blocker ?? {};
  if (taskId === "") return failure.task;
  // The task that the update has waited for is still there, and any that has failed is older.
  const [task] = await listTasks(connection, { idPrefixes: [taskId] });
  return task && { id: task.id, name: taskName(task), nodeId: task.nodeId, reason: "" };
}

/** Says what has failed and why, a fact in each clause. @param isUndone whether the update's state is out of date */
export function causeClausesOf({ failure, task, place }: FailureCause, isUndone = false): readonly string[] {
  const ofUpdate = readUpdateFailure(failure);
  const { cause } = ofUpdate.report ?? {};
  const shown = task && { place, reason: task.reason };
  if (ofUpdate.kind !== "other" && cause) {
    const headline = isUndone ? `the update of service ${ofUpdate.service} failed` : failureHeadline(ofUpdate);
    // The leader names the newest task that has failed, which may be a later attempt of the one that ended the update.
    const findTask: FindTask = (id) => (id === task?.id || cause.kind === "task-failed" ? shown : undefined);
    const clauses = isUndone ? causeClauses(cause, findTask) : reportClauses(ofUpdate.report, findTask);
    // After a sentence about a task, the leader's "it" would be taken for that task.
    const subject = `service ${ofUpdate.service} is not rolled back automatically`;
    return [headline, ...clauses.map((one) => one.replace(/^it is not rolled back(?: automatically)?/, subject))];
  }
  const clauses = clausesOf(shownStartFailure(shownFailure(failure.message)))
    .filter((one) => !(isUndone && one.startsWith(SLOW_ROLLBACK)))
    .map(errorText)
    .map((one) => one.replace(/^((?:service|network|secret|config) \S+): /, "the change of $1 failed: "));
  return !task || task.reason === "" || failure.message.includes(task.name)
    ? clauses
    : [...clauses, failedTaskText(shown)];
}

/** Returns the cause as a message of one line. */
export function causeText(cause: FailureCause): string {
  const [first, ...more] = causeClausesOf(cause);
  return [first, ...more.map(withArticle)].join("; ");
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
