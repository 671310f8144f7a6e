/**
 * Puts the failure of an update into tsctl's errors, with the causes as update-wording.ts words them. The leader's own
 * sentences stay as they are, because stored statuses have them. The module is pure.
 */

import {
  notesText,
  readUpdateFailure,
  type UpdateCause,
  type UpdateFailure,
  type UpdateReport,
} from "../../../model/status/update-report.js";
import { causeClauses, type FindTask, MAY_BE_MIGRATING, withArticle } from "../../../model/status/update-wording.js";
import { asSentence, clausesOf } from "../../../model/text/message-parts.js";
import { COMPLETED_TASK, NO_PASSING_TASK } from "../../../model/updates/awaited-checks.js";

/** The number of log lines shown for a failed task: enough for its last error, without burying the message. */
export const SHOWN_LOG_LINES = 10;
/** A stack trace may follow the error. */
export const READ_LOG_LINES = 200;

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
  const isRollback = failure.kind === "rollback-paused";
  // "A new task" would be taken for one of the new version.
  const task = isRollback ? { place: "of the earlier version", reason: "" } : undefined;
  const clauses = reportClauses(failure.report, () => task).map(withArticle);
  const isStuck = failure.report?.cause?.kind === "steps-not-passed";
  const ofTasks = isRollback ? [`to see the errors, run "tsctl service ps --no-trunc ${failure.service}"`] : [];
  const hints = isStuck ? [`to see the state of the service, run "tsctl why ${failure.service}"`] : ofTasks;
  return [failureHeadline(failure), ...clauses, ...hints].join("; ");
}

/** Divides the leader's sentence about a service that cannot start into clauses. Any other message stays as it is. */
export function shownStartFailure(message: string): string {
  return message
    .replace(/^(service \S+ failed to start): /, "$1; ")
    .replace(/\b(task (\S+) (?:failed|was rejected) \d+ times): (?:\2: )?/, "$1; the last error was: ")
    .replace(
      /\b(task \S+) ended \((?:task: )?(.*)\) and is not restarted: /,
      (_, task: string, error: string) => `${task} ${endText(error)}; the task is not restarted, because `,
    );
}

function endText(error: string): string {
  if (error === "exit status 0") return "exited with status 0, but was expected to keep running";
  if (error === "no error message") return "failed without giving a reason";
  // A record of 0.6.0 says this of a task that has completed, too.
  return error === "no reason" ? "ended for an unknown reason" : `ended with an error: ${error}`;
}

/** Says why an update has failed, and what keeps it from being rolled back. */
export function reportClauses(report: UpdateReport | undefined, findTask: FindTask): readonly string[] {
  if (!report) return [];
  if (report.kind === "other") return clausesOf(report.quote);
  const notes = notesText(report)
    .replace("no previous spec", "no earlier version")
    .replace(`the previous version's ${COMPLETED_TASK}`, "that would run its earlier, completed task again")
    .replace(`the previous version's ${NO_PASSING_TASK}`, `the new version ${MAY_BE_MIGRATING}`);
  return [...(report.cause ? causeClauses(report.cause, findTask) : []), ...clausesOf(notes)];
}

/** Returns the service of the job that has the log of a failed step; undefined for any other cause. */
export function stepJobOf(cause: UpdateCause | undefined): string | undefined {
  return cause?.logsOf ?? cause?.blocker?.job;
}

/** A full stop would be taken for a part of a URL. */
export function failureSentence(clause: string): string {
  return asSentence(withArticle(clause)).replace(/\/\.$/, "/");
}

/** Quotes the end of a task's log. */
export function logLines(place: string, log: readonly string[]): readonly string[] {
  return log.length > 0 ? [`The log of ${place} says:`, ...log.map((line) => `  ${line}`)] : [];
}
