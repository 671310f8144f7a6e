/**
 * What the leader says about the update of a service. Its status has this as data, and as a message. A stored status
 * may have only the message, and Docker writes some of them, so their words must not change. The module is pure.
 */
import type { UpdateStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { DeploymentFailure } from "../../api/generated/tswarm/v1/deployments.js";
import { UpdateReport as ReportMessage } from "../../api/generated/tswarm/v1/update_report.js";
import { timestampOf } from "../../api/time.js";
import {
  COUNT,
  checksumOf,
  type Edits,
  type Field,
  flag,
  oneOf,
  optional,
  QUOTE,
  stated,
  TASK_ID,
  TEXT,
  type ValueOf,
} from "./sentence-table.js";

export const NO_CONNECTIONS = "accepts no connections on its routed port";
export const MAY_BE_AWAY = "may be away at a time";
const STEP = "pre-start step {step} of {steps}";

/** Matches the semicolon before each of the notes that may follow free text. */
const NOTE =
  /;(?= (?:waiting, because|access stays restricted|it loses|it is not rolled back|there is no previous spec|the previous version has|see "service logs))/g;

/** Free text that has the words of a note gets a comma before them, since no reader could tell the two apart. */
function beforeNotes(field: Field<string>): Field<string> {
  return { ...field, write: (text, edits) => field.write(text, edits).replace(NOTE, ",") };
}

const FIELDS = { step: COUNT, steps: COUNT, taskId: TASK_ID, text: beforeNotes(TEXT), quote: beforeNotes(QUOTE) };

/** What an update waits for. */
const BLOCKER = oneOf(
  {
    route: `task {taskId} ${NO_CONNECTIONS} {text}`,
    check: "task {taskId} fails its route check: it {text}",
    budget: "{member} cannot stop yet: {text}",
    task: "task {taskId} is {state}{isHeld}{why}",
    "running-step": `${STEP} is still running; see "service logs {job}"`,
    "waiting-step": `${STEP} has not started{error}`,
    other: "{quote}",
  },
  {
    ...FIELDS,
    isHeld: flag(", held in ready"),
    why: optional(" (", FIELDS.quote, ")"),
    error: optional(": ", FIELDS.quote),
  },
);
export type Blocker = ValueOf<typeof BLOCKER>;

/** Why an update or a rollback has failed. */
const CAUSE = oneOf(
  {
    "task-failed": "due to failure or early termination of task {taskId}",
    deadline: "after no progress for {deadline}: {blocker}",
    "not-handed-over": "because {member} has not handed over, and keeps running: {quote}",
    "step-failed": `because ${STEP} failed: {quote}{logsOf}`,
    "step-removed": `because the job of ${STEP} was removed`,
    "steps-not-passed": "because this version has never passed its steps",
    other: "{quote}",
  },
  { ...FIELDS, blocker: BLOCKER, logsOf: optional('; see "service logs ', TEXT, '"') },
);
export type UpdateCause = ValueOf<typeof CAUSE>;

/** Why a failed update is paused, although it should roll back. */
const OBSTACLE = oneOf(
  {
    "no-previous": "there is no previous spec to roll back to",
    "never-started": "the previous version has never started, so there is nothing to roll back to",
    "cannot-run": "it is not rolled back, because the previous version's {text}",
    "would-open": "it is not rolled back automatically, because that would open {text} again",
  },
  FIELDS,
);

/** Where somebody has asked a service to return to. */
const REQUEST = oneOf(
  {
    previous: "rollback",
    revision: "rollback to revision {number}",
    release: "rollback to release {number}",
    deployment: "rollback after a failed deployment",
  },
  { number: COUNT },
);
export type RollbackRequest = ValueOf<typeof REQUEST>;

const NOTES = {
  obstacle: optional("; ", OBSTACLE),
  /** The labels of the failed update that a rollback keeps. */
  kept: optional("; access stays restricted by the update's ", FIELDS.text),
  /** The protections that it does not keep. */
  lost: optional("; it loses ", FIELDS.text, " again"),
};
export type RollbackNotes = { readonly [Name in keyof typeof NOTES]?: ValueOf<(typeof NOTES)[Name]> };

const REPORT = oneOf(
  {
    updating: "update in progress{wait}",
    completed: "update completed",
    paused: "update paused {cause}{obstacle}",
    "rolled-back": "update rolled back {cause}{kept}{lost}{wait}",
    requested: "manually requested {request}{wait}",
    "rolling-back": "rollback in progress{wait}",
    "rollback-resumed": "rollback resumed with new registry credentials{wait}",
    "rollback-paused": "rollback paused {cause}{kept}",
    "rollback-completed": "rollback completed{kept}",
    "step-next": `${STEP} is next`,
    "step-running": `${STEP} is running as {job}`,
    "step-waiting": `${STEP} is waiting: {error}`,
    "on-schedule": "runs on its schedule",
    "off-schedule": "has no schedule, and does not run until its next update",
    other: "{quote}{wait}",
  },
  { ...FIELDS, ...NOTES, cause: CAUSE, request: REQUEST, error: QUOTE, wait: optional("; waiting, because ", BLOCKER) },
);
export type UpdateReport = ValueOf<typeof REPORT>;

export function writeUpdate(report: UpdateReport, edits: Edits = {}): string {
  return REPORT.write(report, edits);
}

/** Returns the status with another report and its message. The data holds nothing that the message lacks. */
export function withUpdate(
  status: Omit<UpdateStatus, "message">,
  report: UpdateReport,
  edits: Edits = {},
): UpdateStatus {
  const message = writeUpdate(report, edits);
  const data = { ...stated(REPORT, report, edits), checksum: checksumOf(message, "") };
  return { ...status, message, report: ReportMessage.fromPartial(data) };
}

export function startedUpdate(state: UpdateStatus["state"], report: UpdateReport, nowMs: number): UpdateStatus {
  return withUpdate({ state, startedAt: timestampOf(nowMs), completedAt: undefined }, report);
}

/** Data that is stale or has unknown codes is ignored. An unknown or missing message is of the kind "other". */
export function readUpdate({ message = "", report }: Partial<UpdateStatus> = {}): UpdateReport {
  const current = report?.checksum === checksumOf(message, "") ? (report as UpdateReport) : undefined;
  // Docker writes only the message, and a status of 0.5.0 has no more.
  return stated(REPORT, current) ?? REPORT.read(message);
}

/** Kinds that cannot wait are written without the wait. */
export function withWait(report: UpdateReport, wait: Blocker | undefined): UpdateReport {
  return { ...report, wait } as UpdateReport;
}

/** Returns the error that the report quotes, which is mostly that of a task. */
export function quoteOf({ quote, error, cause }: UpdateReport): string | undefined {
  const blocker = cause?.blocker;
  return quote ?? error ?? cause?.quote ?? blocker?.quote ?? blocker?.why ?? blocker?.error;
}

export function hasFailedAtStep({ cause }: Pick<UpdateReport, "cause"> = {}): boolean {
  return (cause?.step ?? cause?.blocker?.step) !== undefined;
}

/** Returns "rollback to revision 3" or the like. */
export function requestText(request: RollbackRequest): string {
  return REQUEST.write(request, {});
}

/** Returns the notes as they follow a report, each after a semicolon; empty for a plain rollback. */
export function notesText({ obstacle, kept, lost }: RollbackNotes): string {
  return NOTES.obstacle.write(obstacle, {}) + NOTES.kept.write(kept, {}) + NOTES.lost.write(lost, {});
}

/** Returns the notes as a line of their own, "SUBJECT: a; b"; undefined for a plain rollback. */
export function notesAbout(subject: string, notes: RollbackNotes): string | undefined {
  return Object.values(notes).some(Boolean) ? `${subject}:${notesText(notes).slice(";".length)}` : undefined;
}

/** Why a wait for a service has ended. The leader stores it as the failure of a deployment. */
const FAILURE = oneOf(
  {
    "update-paused": "the update of service {service} is paused{report}",
    "rollback-paused": "the rollback of service {service} is paused{report}",
    "rolled-back": "the update of service {service} failed and was rolled back{report}",
    other: "{quote}",
  },
  { report: optional(": ", REPORT), quote: QUOTE },
);
export type UpdateFailure = ValueOf<typeof FAILURE>;

export function writeUpdateFailure(failure: UpdateFailure, edits: Edits = {}): string {
  return FAILURE.write(failure, edits);
}

/** Returns why a deployment has failed. Data with unknown codes is ignored. */
export function readUpdateFailure({ message, report }: Pick<DeploymentFailure, "message" | "report">): UpdateFailure {
  // A record of 0.5.0 has only the message.
  return stated(FAILURE, report && ({ ...report, quote: message } as UpdateFailure)) ?? FAILURE.read(message);
}
