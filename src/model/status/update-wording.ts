/**
 * Words the report of an update for people, as clauses with one fact each. No program reads these texts, so they may
 * change, unlike the sentences of update-report.ts. The module is pure.
 */
import type { Edits } from "./sentence-table.js";
import {
  type Blocker,
  NO_CONNECTIONS,
  notesText,
  type UpdateCause,
  type UpdateFailure,
  type UpdateReport,
  withWait,
  writeUpdate,
  writeUpdateFailure,
} from "./update-report.js";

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
    ...(report.cause ? causeClauses(report.cause, edits) : []),
    ...(notes ? [notes] : []),
    ...waitClauses(report, edits),
    ...logHints(report),
  ];
}

function causeClauses(cause: UpdateCause, edits: Edits): readonly string[] {
  switch (cause.kind) {
    case "task-failed":
      return [`${taskText(cause.taskId, edits)} failed or exited early`];
    case "deadline":
      return [`there was no progress for ${cause.deadline}`, blockerText(cause.blocker, edits)];
    case "not-handed-over":
      return [
        `the task ${cause.member} keeps running, because its pre_stop hook could not hand over: ${quoted(cause.quote, edits)}`,
      ];
    case "step-failed":
      return [`${stepText(cause)} failed: ${quoted(cause.quote, edits)}`];
    case "step-removed":
      return [`the job of pre-start step ${cause.step} of ${cause.steps} was removed`];
    case "steps-not-passed":
      return ["the pre-start steps of this version have never succeeded"];
    case "other":
      return [quoted(cause.quote, edits)];
  }
}

function waitClauses({ wait }: UpdateReport, edits: Edits): readonly string[] {
  return wait ? [`waiting, because ${blockerText(wait, edits)}`] : [];
}

function blockerText(blocker: Blocker, edits: Edits): string {
  switch (blocker.kind) {
    case "route":
      return `${taskText(blocker.taskId, edits)} ${NO_CONNECTIONS} ${blocker.text}`;
    case "check":
      return `${taskText(blocker.taskId, edits)} ${blocker.text}, so its route check fails`;
    case "budget":
      return `the task ${blocker.member} cannot stop yet: ${blocker.text}`;
    case "task": {
      const state = blocker.state + (blocker.isHeld ? ", and may not start yet" : "");
      return `${taskText(blocker.taskId, edits)} is ${state}${afterColon(blocker.why, edits)}`;
    }
    case "running-step":
      return `${stepText(blocker)} is still running`;
    case "waiting-step":
      return `${stepText(blocker)} has not started${afterColon(blocker.error, edits)}`;
    case "other":
      return quoted(blocker.quote, edits);
  }
}

/** The command comes last, where it is shown apart. */
function logHints({ cause, wait }: UpdateReport): readonly string[] {
  const job = cause?.logsOf ?? cause?.blocker?.job ?? wait?.job;
  return job ? [`to see the step's log, run "tsctl service logs ${job}"`] : [];
}

function taskText(id: string, { taskId }: Edits): string {
  return `the task ${taskId?.(id) ?? id}`;
}

function stepText({ step, steps }: { readonly step: number; readonly steps: number }): string {
  return `the pre-start step ${step} of ${steps}`;
}

function quoted(text: string, { quote }: Edits): string {
  return quote?.(text) ?? text;
}

function afterColon(text: string | undefined, edits: Edits): string {
  return text === undefined ? "" : `: ${quoted(text, edits)}`;
}
