/**
 * Words the failure of an update for people, a fact in each clause. The leader's own sentences stay as they are,
 * because older versions read them. The module is pure.
 */

import {
  type Blocker,
  NO_CONNECTIONS,
  notesText,
  readUpdateFailure,
  type UpdateCause,
  type UpdateFailure,
  type UpdateReport,
} from "../../../model/status/update-report.js";
import { asSentence, clausesOf } from "../../../model/text/message-parts.js";

/** The number of log lines shown for a failed task: enough for its last error, without burying the message. */
export const SHOWN_LOG_LINES = 10;
/** A stack trace may follow the error. */
export const READ_LOG_LINES = 200;

export interface ShownTask {
  /** Such as "shop_web.1 on host1". */
  readonly place: string;
  /** The task's error; empty if it has none. */
  readonly reason: string;
}

/** Finds a task by its id; undefined if the cluster has removed it. */
export type FindTask = (id: string) => ShownTask | undefined;

/** Says what has become of an update. */
export function failureHeadline(failure: UpdateFailure): string {
  if (failure.kind === "other") return failure.quote;
  const what = `the ${failure.kind === "rollback-paused" ? "rollback" : "update"} of service ${failure.service}`;
  return `${what} failed and ${failure.kind === "rolled-back" ? "was rolled back" : "is paused"}`;
}

/** Rewords a message of the leader about an update whose tasks are unknown. Any other message stays as it is. */
export function shownFailure(message: string): string {
  const failure = readUpdateFailure({ message, report: undefined });
  if (failure.kind === "other") return message;
  return [failureHeadline(failure), ...reportClauses(failure.report, () => undefined).map(withArticle)].join("; ");
}

/** Divides the leader's sentence about a service that cannot start into clauses. Any other message stays as it is. */
export function shownStartFailure(message: string): string {
  return message
    .replace(/^(service \S+ failed to start): /, "$1; ")
    .replace(/\b(task (\S+) failed \d+ times): (?:\2: )?/, "$1; the last error was: ")
    .replace(/\b(task \S+ ended) \((?:task: )?(.*)\) and is not restarted: /, "$1: $2; it is not restarted, because ");
}

/** Says why an update has failed, and what keeps it from being rolled back. */
export function reportClauses(report: UpdateReport | undefined, findTask: FindTask): readonly string[] {
  if (!report) return [];
  if (report.kind === "other") return clausesOf(report.quote);
  return [...(report.cause ? causeClauses(report.cause, findTask) : []), ...clausesOf(notesText(report))];
}

export function causeClauses(cause: UpdateCause, findTask: FindTask): readonly string[] {
  const step = `pre-start step ${cause.step} of ${cause.steps}`;
  switch (cause.kind) {
    case "task-failed":
      return [failedTaskText(findTask(cause.taskId))];
    case "deadline":
      return [...blockerClauses(cause.blocker, findTask), `the update has made no progress for ${cause.deadline}`];
    case "not-handed-over":
      return [`task ${cause.member} has not handed over, and keeps running`, cause.quote];
    case "step-failed":
      return [`${step} failed: ${errorText(cause.quote)}`];
    case "step-removed":
      return [`the job of ${step} was removed`];
    case "steps-not-passed":
      return ["this version has never passed its pre-start steps"];
    default:
      return [`the leader has ended the update ${cause.quote}`];
  }
}

function blockerClauses(blocker: Blocker, findTask: FindTask): readonly string[] {
  const task = taskText(blocker.taskId === undefined ? undefined : findTask(blocker.taskId));
  const step = `pre-start step ${blocker.step} of ${blocker.steps}`;
  switch (blocker.kind) {
    case "route":
      return [`${task} ${NO_CONNECTIONS} ${blocker.text}`];
    case "check":
      return [`${task} ${blocker.text}`];
    case "budget":
      return [`task ${blocker.member} cannot stop yet: ${blocker.text}`];
    case "task":
      return [`${task} is still in the state ${blocker.state}${blocker.why ? `: ${errorText(blocker.why)}` : ""}`];
    case "running-step":
      return [`${step} is still running`];
    case "waiting-step":
      return [`${step} has not started${blocker.error ? `: ${errorText(blocker.error)}` : ""}`];
    default:
      return [blocker.quote];
  }
}

export function failedTaskText(task: ShownTask | undefined): string {
  return `${taskText(task)} ${task?.reason ? `failed: ${errorText(task.reason)}` : "failed or exited early"}`;
}

function taskText(task: ShownTask | undefined): string {
  return task ? `task ${task.place}` : "a new task";
}

/** Leaves out what a sentence about a task does not need: Docker's prefix "task: ", and the digest after a tag. */
export function errorText(error: string): string {
  return error.replace(/(^|: )task: /, "$1").replace(/(:\w[\w.-]*)@sha256:[0-9a-f]{64}/g, "$1");
}

/** Returns the service of the job that has the log of a failed step; undefined for any other cause. */
export function stepJobOf(cause: UpdateCause | undefined): string | undefined {
  return cause?.logsOf ?? cause?.blocker?.job;
}

/** Gives a clause such as "service web …" an article, which can take the capital of a sentence. */
export function withArticle(clause: string): string {
  return clause.replace(/^(?=(?:service|task|job|pre-start step) )/, "the ");
}

/** A full stop would be taken for a part of a URL. */
export function failureSentence(clause: string): string {
  return asSentence(withArticle(clause)).replace(/\/\.$/, "/");
}

/** Quotes the end of a task's log. */
export function logLines(place: string, log: readonly string[]): readonly string[] {
  return log.length > 0 ? [`The log of ${place} says:`, ...log.map((line) => `  ${line}`)] : [];
}
