/**
 * Words the report of an update for people, as clauses with one fact each. No program reads these texts, so they may
 * change, unlike the sentences of update-report.ts. The module is pure.
 */
import type { Edits } from "./sentence-table.js";
import {
  type Blocker,
  NO_CONNECTIONS,
  notesAbout,
  notesText,
  type RollbackNotes,
  type UpdateCause,
  type UpdateFailure,
  type UpdateReport,
  withWait,
  writeUpdate,
  writeUpdateFailure,
} from "./update-report.js";

export interface ShownTask {
  /** Such as "shop_web.1 on host1". */
  readonly place: string;
  /** The task's error; empty if it has none. */
  readonly reason: string;
}

/** Finds a task by its id; undefined if the cluster has removed it. */
export type FindTask = (id: string) => ShownTask | undefined;

/** Edits what a node or a program has written, as to hide values. */
type Quote = (text: string) => string;

const OUTCOMES: Partial<Record<UpdateReport["kind"], string>> = {
  paused: "update paused",
  "rolled-back": "update rolled back",
  "rollback-paused": "rollback paused",
};

/** Says how an update stands, why it has failed, and what it waits for. */
export function describeUpdate(report: UpdateReport, edits: Edits = {}): string {
  const outcome = OUTCOMES[report.kind];
  const isTyped = outcome !== undefined && report.cause?.kind !== "other";
  if (isTyped) return [outcome, ...details(report, edits)].join("; ");
  return [writeUpdate(withWait(report, undefined), edits), ...waitClauses(report, edits), ...logHints(report)].join(
    "; ",
  );
}

/** Says why a wait for a service has ended. */
export function describeUpdateFailure(failure: UpdateFailure, edits: Edits = {}): string {
  const { report } = failure;
  if (failure.kind === "other" || !report || report.kind === "other") return writeUpdateFailure(failure, edits);
  const headline = writeUpdateFailure({ ...failure, report: undefined });
  const isTyped = report.cause ? report.cause.kind !== "other" : report.kind === "rollback-completed";
  return [headline, ...(isTyped ? details(report, edits) : [describeUpdate(report, edits)])].join("; ");
}

function details(report: UpdateReport, edits: Edits): readonly string[] {
  const notes = notesText(report).slice("; ".length);
  return [
    ...(report.cause ? causeClauses(report.cause, byName(edits), edits.quote).map(withArticle) : []),
    ...(notes ? [notes] : []),
    ...waitClauses(report, edits),
    ...logHints(report),
  ];
}

/** The command comes last, where it is shown apart. */
function logHints({ cause, wait }: UpdateReport): readonly string[] {
  const job = cause?.logsOf ?? cause?.blocker?.job ?? wait?.job;
  return job ? [`to see the step's log, run "tsctl service logs ${job}"`] : [];
}

function waitClauses({ wait }: UpdateReport, edits: Edits): readonly string[] {
  const clauses = wait ? blockerClauses(wait, byName(edits), edits.quote ?? ((text) => text)) : [];
  return clauses.map((clause) => `waiting, because ${withArticle(clause)}`);
}

function byName({ taskId }: Edits): FindTask {
  return (id) => ({ place: taskId?.(id) ?? id, reason: "" });
}

/** Says why an update has failed. */
export function causeClauses(cause: UpdateCause, findTask: FindTask, quote: Quote = (text) => text): readonly string[] {
  const step = `pre-start step ${cause.step} of ${cause.steps}`;
  switch (cause.kind) {
    case "task-failed":
      return [failedTaskText(findTask(cause.taskId))];
    case "deadline":
      return [
        ...blockerClauses(cause.blocker, findTask, quote),
        `the update counts as failed, because it made no progress for ${cause.deadline}`,
      ];
    case "not-handed-over":
      return [`task ${cause.member} has not handed over, and keeps running: ${quote(cause.quote)}`];
    case "step-failed":
      return [`${step} failed: ${errorText(quote(cause.quote))}`];
    case "step-removed":
      return [`${step} did not finish, because someone removed the service that was running this step`];
    case "steps-not-passed":
      return [
        "there is no working version to return to, because the previous version never got past its pre-start steps",
      ];
    default:
      return [`the leader has ended the update ${quote(cause.quote)}`];
  }
}

function blockerClauses(blocker: Blocker, findTask: FindTask, quote: Quote): readonly string[] {
  const task = taskText(blocker.taskId === undefined ? undefined : findTask(blocker.taskId));
  const step = `pre-start step ${blocker.step} of ${blocker.steps}`;
  switch (blocker.kind) {
    case "route":
      return [`${task} ${NO_CONNECTIONS} ${blocker.text}`];
    case "check":
      return [`${task} ${blocker.text}`];
    case "budget":
      return [`task ${blocker.member} cannot stop yet: ${blocker.text}`];
    case "task": {
      const state = blocker.state + (blocker.isHeld ? ", and may not start yet" : "");
      return [`${task} is still in the state ${state}${blocker.why ? `: ${errorText(quote(blocker.why))}` : ""}`];
    }
    case "running-step":
      return [`${step} is still running`];
    case "waiting-step":
      return [`${step} has not started${blocker.error ? `: ${errorText(quote(blocker.error))}` : ""}`];
    default:
      return [quote(blocker.quote)];
  }
}

/** Begins the clause on a service whose own rollback outlasts the deployment. An undo of the stack makes it obsolete. */
export const SLOW_ROLLBACK = "the service's automatic rollback has not finished";

/** Completes "the new version …". */
export const MAY_BE_MIGRATING = "may be migrating its data (it runs, but has not answered successfully yet)";

/** Says what the rollback of a service keeps or loses, or why there is none; undefined for a plain rollback. */
export function rollbackNote(name: string, { kept, ...others }: RollbackNotes): string | undefined {
  const ofKept =
    kept &&
    `service ${name} keeps its new ${kept} despite the rollback, so that access to the service stays restricted`;
  return [ofKept, notesAbout(`service ${name}`, others)].filter(Boolean).join("; ") || undefined;
}

export function failedTaskText(task: ShownTask | undefined): string {
  // A task without an error has only the message of its status as a reason.
  const [, why] = /^not restarted: (.*)$/s.exec(task?.reason ?? "") ?? [];
  if (why) return `${taskText(task)} failed without giving a reason, and is not restarted, because ${why}`;
  if (/^(?:failed|started)$/i.test(task?.reason ?? "")) return `${taskText(task)} failed without an error message`;
  if (!task?.reason) return `${taskText(task)} failed or exited early`;
  // An agent begins some errors with the name of the task.
  const prefix = `${task.place.split(" ")[0]}: `;
  const error = task.reason.startsWith(prefix) ? task.reason.slice(prefix.length) : task.reason;
  return `${taskText(task)} failed: ${errorText(error)}`;
}

function taskText(task: ShownTask | undefined): string {
  return task ? `task ${task.place}` : "a new task";
}

/** Leaves out what a sentence about a task does not need: Docker's prefix "task: ", and the digest after a tag. */
export function errorText(error: string): string {
  return error.replace(/(^|: )task: /, "$1").replace(/(:\w[\w.-]*)@sha256:[0-9a-f]{64}/g, "$1");
}

/** Gives a clause such as "service web …" an article, which can take the capital of a sentence. */
export function withArticle(clause: string): string {
  return clause.replace(/^(?=(?:service|task|job|pre-start step) )/, "the ");
}
