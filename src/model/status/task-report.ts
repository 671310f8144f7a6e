/**
 * What a task's status says, as data. SwarmKit's status has only a message and an error for it. Nodes, managers and
 * clients of all releases exchange those, so the words here must not change. This module is pure.
 */
import type { HookKey } from "../hooks/lifecycle-hooks.js";
import { type Failure, readFailure, writeFailure } from "./task-failure.js";

export interface TaskReport {
  readonly step: Step;
  /** It counts only while the task runs, as do the ports and the engine's warning. */
  readonly readiness: Readiness;
  /** An older agent has started it without the files of its project. */
  readonly lacksFiles?: true;
  /** The files of a project that the application has changed, as {@link conflictsText} names them. */
  readonly conflicts?: string;
  /** What the engine said when it created the container, mostly that it has discarded a setting. */
  readonly engineWarning?: string;
  /** Present while nothing listens on a published or routed port. */
  readonly ports?: PortNote;
  readonly failure?: Failure;
}

/** What was last done with the task. */
export type Step =
  /** Words that only people read, such as "started". */
  | { readonly kind: "plain"; readonly text: string }
  /** A preparation that takes long: "pulling IMAGE", and "3 MB of 40 MB". */
  | { readonly kind: "progress"; readonly activity: string; readonly amount?: string }
  | { readonly kind: "hooks"; readonly key: HookKey; readonly outcome: keyof typeof HOOK_OUTCOMES }
  /** The result of a `pre_stop` that the leader has requested. The failure is empty after a success. */
  | { readonly kind: "pre-stop-answer"; readonly request: string; readonly failure: string }
  | { readonly kind: "not-restarted"; readonly reason: string };

export type Readiness =
  /** The task has no primary check, and gets traffic. */
  | "ready"
  /** It passes its primary check, and gets traffic. */
  | "primary"
  /** It is healthy, but does not pass its primary check, and gets no traffic. */
  | "standby"
  /** It fails its health check, but is left running. Its service says whether it gets traffic. */
  | "unhealthy";

/** Each list has ports of the task, such as "80/tcp". */
export interface PortNote {
  /** The targets of published ports on which no program can be reached. */
  readonly silent: readonly string[];
  /** The ports on which programs of the task can be reached. */
  readonly listening: readonly string[];
  /** The silent ports that a program has bound at a loopback address. */
  readonly loopback: readonly string[];
}

/** Ends the name of a silent port on which programs listen over IPv4 only: "80/tcp6". */
export const IPV6_MARK = "6";

export interface StatusText {
  readonly message: string;
  readonly err: string;
}

/** These limits keep a status small, also that of a service which publishes a range. */
const MAX_PORTS = 8;
const MAX_WARNING_LENGTH = 600;
const MAX_PATHS = 3;
const MAX_PATH_LENGTH = 120;

const HOOK_OUTCOMES = { running: "is running", succeeded: "has run", failed: "has failed" } as const;
const NOT_RESTARTED = "not restarted: ";
const READY_TO_STOP = "ready to stop";
const LACKS_FILES = "; lacks the project's files";
const CONFLICTS = "; kept the application's version of ";
const WARNING = "; Docker warns: ";

const PROGRESS = /^preparing: (.*?)(?:: (.*))?$/s;
const HOOKS = /^(post_start|pre_stop) (.*)$/;
const ANSWER = /^(.+) \(for task ([^()]+)\)$/s;
const READINESS = /; (primary|standby|unhealthy)(?=;|$)/;
const LIST = String.raw`(\d+/\w+(?:, \d+/\w+)*)`;
const PORTS = new RegExp(`; nothing listens on ${LIST}(?:; listens on ${LIST})?(?:; only on loopback: ${LIST})?$`);

/** The leader asks again and again for the readiness of running tasks, and nearly all have one of these messages. */
const USUAL: ReadonlyMap<string, TaskReport> = new Map(
  ["started", "started; primary", "started; standby"].map((message) => [message, readMessage(message)]),
);

export function writeReport(report: Partial<TaskReport>): StatusText {
  const { step, readiness = "ready", conflicts, engineWarning, ports, failure } = report;
  const start = step ? writeStep(step) : "";
  const list = (names: readonly string[] = []) => names.slice(0, MAX_PORTS).join(", ");
  const message =
    (readiness === "ready" ? start : start.replace(/(?=;|$)/, `; ${readiness}`)) +
    (report.lacksFiles ? LACKS_FILES : "") +
    note(CONFLICTS, conflicts) +
    note(WARNING, engineWarning?.slice(0, MAX_WARNING_LENGTH)) +
    note("; nothing listens on ", list(ports?.silent)) +
    note("; listens on ", list(ports?.listening)) +
    note("; only on loopback: ", list(ports?.loopback));
  return { message, err: failure ? writeFailure(failure) : "" };
}

/** Reads any status, also Docker's. Unknown words become a plain step, or a failure of the kind "other". */
export function readReport({ message = "", err = "" }: Partial<StatusText> = {}): TaskReport {
  const report = USUAL.get(message) ?? readMessage(message);
  return err === "" ? report : { ...report, failure: readFailure(err) };
}

/** Returns a report without what the checks of a running task have said. */
export function withoutReadiness({ failure, ...report }: TaskReport): TaskReport {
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

function writeStep(step: Step): string {
  switch (step.kind) {
    case "plain":
      return step.text;
    case "progress":
      return `preparing: ${step.activity}${step.amount === undefined ? "" : `: ${step.amount}`}`;
    case "hooks":
      return `${step.key} ${HOOK_OUTCOMES[step.outcome]}`;
    case "pre-stop-answer":
      return `${step.failure || READY_TO_STOP} (for task ${step.request})`;
    case "not-restarted":
      return NOT_RESTARTED + step.reason;
  }
}

/** Takes the notes off from the end, so that the free text of one is never taken for another. */
function readMessage(message: string): TaskReport {
  const found = PORTS.exec(message);
  const list = (text: string | undefined) => text?.split(", ") ?? [];
  const ports = found ? { silent: list(found[1]), listening: list(found[2]), loopback: list(found[3]) } : undefined;
  const [beforeWarning, engineWarning] = cut(message.slice(0, found?.index), WARNING);
  const [beforeConflicts, conflicts] = cut(beforeWarning, CONFLICTS);
  const lacksFiles = beforeConflicts.endsWith(LACKS_FILES);
  const start = lacksFiles ? beforeConflicts.slice(0, -LACKS_FILES.length) : beforeConflicts;
  const readiness = (READINESS.exec(start)?.[1] as Readiness | undefined) ?? "ready";
  return {
    step: readStep(start.replace(READINESS, "")),
    readiness,
    conflicts,
    engineWarning,
    ports,
    ...(lacksFiles && { lacksFiles }),
  };
}

function readStep(text: string): Step {
  if (text.startsWith(NOT_RESTARTED)) return { kind: "not-restarted", reason: text.slice(NOT_RESTARTED.length) };
  const [, activity, amount] = PROGRESS.exec(text) ?? [];
  if (activity !== undefined) return { kind: "progress", activity, amount };
  const [, answer = "", request] = ANSWER.exec(text) ?? [];
  if (request) return { kind: "pre-stop-answer", request, failure: answer === READY_TO_STOP ? "" : answer };
  const [, key, words] = HOOKS.exec(text) ?? [];
  const outcome = (["running", "succeeded", "failed"] as const).find((one) => HOOK_OUTCOMES[one] === words);
  return outcome ? { kind: "hooks", key: key as HookKey, outcome } : { kind: "plain", text };
}

function cut(text: string, words: string): readonly [before: string, after?: string] {
  const at = text.indexOf(words);
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + words.length)];
}
