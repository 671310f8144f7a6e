/**
 * What a task's status says, as data. The report travels in a field of the status, beside SwarmKit's message and error,
 * which are written from it. A status may be stored with only those sentences, so their words must not change. This
 * module is pure.
 */
import type { TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { TaskReport as ReportMessage } from "../../api/generated/tswarm/v1/task_report.js";
import { isKnownRefusal, type Refusal, readRefusal, writeHold, writeRefusal } from "./refusal.js";
import { failureFromSentence, reportFromSentences } from "./report-from-sentences.js";
import type { PortNote, Readiness, TaskReport, TaskStep } from "./report-parts.js";
import { checksumOf } from "./sentence-table.js";
import { BEGINNINGS, writeFailure } from "./task-failure.js";

export type * from "./report-parts.js";

/** Ends the name of a silent port on which programs listen over IPv4 only: "80/tcp6". */
export const IPV6_MARK = "6";

export type StatusFields = Pick<TaskStatus, "message" | "err" | "report">;

/** These limits keep a status small, also that of a service which publishes a range. */
const MAX_PORTS = 8;
const MAX_WARNING_LENGTH = 600;
const MAX_PATHS = 3;
const MAX_PATH_LENGTH = 120;

const HOOK_OUTCOMES = { running: "is running", succeeded: "has run", failed: "has failed" } as const;
const STEP_KINDS = new Set(["plain", "progress", "hooks", "pre-stop-answer", "not-restarted", "held", "restart-delay"]);
const READINESSES = new Set(["ready", "primary", "standby", "unhealthy"]);
const FAILURE_KINDS = new Set(["exit", ...Object.keys(BEGINNINGS)]);

export function plainStep(text: string): TaskStep {
  return { kind: "plain", text };
}

/** @param err takes the place of the failure's sentence */
export function writeReport(report: Partial<TaskReport>, err = writeFailure(report.failure)): StatusFields {
  const { step = plainStep(""), readiness = "ready", lacksFiles, hasHealthCheck, failure, refusal } = report;
  const conflicts = report.conflicts || undefined;
  const engineWarning = report.engineWarning?.slice(0, MAX_WARNING_LENGTH) || undefined;
  const first = (list: keyof PortNote) => report.ports?.[list].slice(0, MAX_PORTS) ?? [];
  const ports = report.ports && { silent: first("silent"), listening: first("listening"), loopback: first("loopback") };
  const message =
    (readiness === "ready" ? writeStep(step) : writeStep(step).replace(/(?=;|$)/, `; ${readiness}`)) +
    (lacksFiles ? "; lacks the project's files" : "") +
    note("; kept the application's version of ", conflicts) +
    note("; Docker warns: ", engineWarning) +
    note("; nothing listens on ", ports?.silent.join(", ")) +
    note("; listens on ", ports?.listening.join(", ")) +
    note("; only on loopback: ", ports?.loopback.join(", "));
  const sent = { step, readiness, lacksFiles, conflicts, engineWarning, ports, failure: err ? failure : undefined };
  return {
    message,
    err,
    report: ReportMessage.fromPartial({ ...sent, hasHealthCheck, refusal, checksum: checksumOf(message, err) }),
  };
}

/** Returns the report of any status. One from Docker, or one that 0.5.0 has stored, has only sentences, which are read instead. */
export function readReport({ message = "", err = "", report }: Partial<StatusFields> = {}): TaskReport {
  return usableReport({ message, err, report }) ?? reportFromSentences(message, err);
}

/** Returns the fields of a status whose error says why a manager does not start the task. */
export function refusedFields(message: string, refusal: Refusal): StatusFields {
  return writeReport({ step: plainStep(message), refusal, failure: { kind: "other", detail: writeRefusal(refusal) } });
}

/** Returns why a task is not started, as its error or its message says. Only a manager reports such a reason. */
export function taskRefusal(status: StatusFields | undefined, part: "err" | "message" = "err"): Refusal {
  const report = status && usableReport(status);
  if (!report) return readRefusal(status?.[part]);
  return (part === "err" ? report.refusal : refusalInStep(report.step)) ?? { kind: "other", text: status[part] };
}

function refusalInStep(step: TaskStep | undefined): Refusal | undefined {
  return step?.kind === "held" ? { kind: "hold", hold: step.hold } : undefined;
}

/** Returns a status whose message a manager has replaced. The node's notes go, and its error stays. */
export function withStep(status: TaskStatus, step: TaskStep, readiness?: Readiness): TaskStatus {
  const known = taskRefusal(status);
  const { failure, refusal = known.kind === "other" ? undefined : known } = readReport(status);
  return { ...status, ...writeReport({ step, readiness, failure, refusal }, status.err) };
}

/** Returns a status whose report quotes nothing that `err` lacks. @param err the status's error, with values hidden */
export function withHiddenError(status: TaskStatus, err: string): TaskStatus {
  const report = usableReport(status);
  const failure = report?.failure;
  if (report && err === status.err) return status;
  if (!failure || report.refusal) return { ...status, err, report: undefined };
  // A value may reach over several texts, so they are taken from the whole sentence.
  const { detail, output, missing } = failureFromSentence(err);
  const isShown = err.includes(failure.missing ?? "");
  const hidden = { ...failure, detail, output, missing: isShown ? failure.missing : missing };
  return { ...status, err, report: { ...status.report!, failure: hidden, checksum: checksumOf(status.message, err) } };
}

/** Returns undefined if the sentences were changed after the report was written, or a newer version has other codes. */
export function usableReport({ message, err, report }: StatusFields): TaskReport | undefined {
  if (!report?.step || report.checksum !== checksumOf(message, err)) return undefined;
  const { step, refusal } = report as TaskReport;
  if ([refusal, refusalInStep(step)].some((one) => one && !isKnownRefusal(one))) return undefined;
  const isKnown = STEP_KINDS.has(step.kind) && READINESSES.has(report.readiness);
  return isKnown && FAILURE_KINDS.has(report.failure?.kind ?? "other") ? (report as TaskReport) : undefined;
}

/** Returns a report without what the checks of a running task have said. */
export function withoutReadiness({ failure, ...report }: Partial<TaskReport>): Partial<TaskReport> {
  const kind = failure?.kind;
  const isOfChecks = kind === "unhealthy" || kind === "primary-check" || kind === "superseded";
  return { ...report, readiness: "ready", failure: isOfChecks ? undefined : failure };
}

/** Names the first paths, without the characters that would end the note. */
export function conflictsText(paths: readonly string[]): string {
  const named = paths.slice(0, MAX_PATHS).map((path) => path.slice(-MAX_PATH_LENGTH).replace(/[;\p{C}]/gu, "?"));
  return named.join(", ") + (paths.length > MAX_PATHS ? ` and ${paths.length - MAX_PATHS} more` : "");
}

function note(words: string, text: string | undefined): string {
  return text ? words + text : "";
}

function writeStep(step: TaskStep): string {
  switch (step.kind) {
    case "plain":
      return step.text;
    case "progress":
      return `preparing: ${step.activity}${step.amount === undefined ? "" : `: ${step.amount}`}`;
    case "hooks":
      return `${step.key} ${HOOK_OUTCOMES[step.outcome]}`;
    case "pre-stop-answer":
      return `${step.failure || "ready to stop"} (for task ${step.request})`;
    case "not-restarted":
      return `not restarted: ${step.reason}`;
    case "held":
      return writeHold(step.hold);
    case "restart-delay":
      return `starts ${step.delayMs / 1000} s after task ${step.taskId} ended`;
  }
}
