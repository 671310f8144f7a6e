/**
 * Reads the report of a task from the sentences of its status. Docker's nodes send only those, its managers drop the
 * report of a tswarm node, and a status that 0.5.0 has stored has none. Unknown words become a plain step, or a failure
 * of the kind "other". Call `readReport`, which prefers the report. This module is pure.
 */
import type { HookKey } from "../hooks/lifecycle-hooks.js";
import { type KnownReason, OUTSIDE_ENDS } from "./failure-reasons.js";
import { splitOutput } from "./program-output.js";
import type { Readiness, TaskReport, TaskStep } from "./report-parts.js";
import { PHRASE } from "./sentences.js";
import { BEGINNINGS, type Failure, withQuotedReason } from "./task-failure.js";

const NO_ENGINE = String.raw`the Docker Engine at (\S+) does not (?:run|answer): `;

/** The first match counts. The groups of each pattern are its free text: see own-words.ts. */
export const NODE_REASONS = [
  // These words follow the exit status or the task's name. What a program has written never stands there.
  [
    "outside",
    new RegExp(
      String.raw`^(?:task: non-zero exit \(\d+\)|(\S+)): (?:(?:${Object.values(OUTSIDE_ENDS).join("|")})$|${NO_ENGINE})`,
    ),
  ],
  // Docker's nodes end an unhealthy task with these words.
  ["unhealthy", /unhealthy container$/],
  ["probably-out-of-memory", new RegExp(`probably ${PHRASE.outOfMemory}`)],
  ["out-of-memory", new RegExp(PHRASE.outOfMemory)],
  ["rival-container", new RegExp(PHRASE.rivalContainer)],
  ["missing-volume", new RegExp(String.raw`\bvolume (?<volume>\S+) ${PHRASE.volumeMissing}`)],
  ["pull-never", new RegExp(PHRASE.pullNever)],
  ["push-again", new RegExp(PHRASE.pushAgain)],
  // A registry also denies access to an image that does not exist.
  ["missing-image", new RegExp(PHRASE.checkImageName)],
  ["registry-login", new RegExp(PHRASE.pullDenied)],
  ["missing-image", new RegExp(PHRASE.pullFailed)],
] as const;

/** The first kind whose beginning matches counts. */
const KINDS = Object.keys(BEGINNINGS) as readonly (keyof typeof BEGINNINGS)[];
const EXIT = /^task: non-zero exit \((0|[1-9]\d{0,9})\)(?:: (.+))?$/s;
const LACKS_FILES = "; lacks the project's files";
const HOOK_OUTCOMES = { "is running": "running", "has run": "succeeded", "has failed": "failed" } as const;
const LIST = String.raw`(\d+/\w+(?:, \d+/\w+)*)`;
const PORTS = new RegExp(`; nothing listens on ${LIST}(?:; listens on ${LIST})?(?:; only on loopback: ${LIST})?$`);
const READINESS = /; (primary|standby|unhealthy)(?=;|$)/;

/** The leader asks again and again for the readiness of running tasks, and nearly all have one of these messages. */
const USUAL: ReadonlyMap<string, TaskReport> = new Map(
  ["started", "started; primary", "started; standby"].map((message) => [message, readMessage(message)]),
);

export function reportFromSentences(message: string, err: string): TaskReport {
  const report = USUAL.get(message) ?? readMessage(message);
  return err === "" ? report : { ...report, failure: failureFromSentence(err) };
}

export function failureFromSentence(err: string): Failure {
  const { text, output } = splitOutput(err);
  const known = { output, ...readReason(text) };
  const exit = EXIT.exec(text);
  if (exit) return withQuotedReason({ kind: "exit", exitStatus: Number(exit[1]), detail: exit[2], ...known });
  const kind = KINDS.find((one) => text.startsWith(BEGINNINGS[one]))!;
  const isNotFound = text.endsWith("exited with status 127");
  return withQuotedReason({ kind, detail: text.slice(BEGINNINGS[kind].length) || undefined, isNotFound, ...known });
}

function readReason(text: string): KnownReason {
  const [reason, pattern] = NODE_REASONS.find(([, one]) => one.test(text)) ?? [];
  return { reason, missing: pattern?.exec(text)?.groups?.volume };
}

/** Takes the notes off from the end, so that the free text of one is never taken for another. */
function readMessage(message: string): TaskReport {
  const found = PORTS.exec(message);
  const list = (text: string | undefined) => text?.split(", ") ?? [];
  const ports = found ? { silent: list(found[1]), listening: list(found[2]), loopback: list(found[3]) } : undefined;
  const [beforeWarning, engineWarning] = cut(message.slice(0, found?.index), "; Docker warns: ");
  const [beforeConflicts, conflicts] = cut(beforeWarning, "; kept the application's version of ");
  const lacksFiles = beforeConflicts.endsWith(LACKS_FILES) || undefined;
  const start = lacksFiles ? beforeConflicts.slice(0, -LACKS_FILES.length) : beforeConflicts;
  const readiness = (READINESS.exec(start)?.[1] as Readiness | undefined) ?? "ready";
  return { step: readStep(start.replace(READINESS, "")), readiness, conflicts, engineWarning, ports, lacksFiles };
}

function readStep(text: string): TaskStep {
  const [, reason] = /^not restarted: (.*)$/s.exec(text) ?? [];
  if (reason !== undefined) return { kind: "not-restarted", reason };
  const [, activity, amount] = /^preparing: (.*?)(?:: (.*))?$/s.exec(text) ?? [];
  if (activity !== undefined) return { kind: "progress", activity, amount };
  const [, answer = "", request] = /^(.+) \(for task ([^()]+)\)$/s.exec(text) ?? [];
  if (request) return { kind: "pre-stop-answer", request, failure: answer === "ready to stop" ? "" : answer };
  const [, seconds, taskId] = /^starts (\d+(?:\.\d)?) s after task (\S+) ended$/.exec(text) ?? [];
  if (taskId) return { kind: "restart-delay", delayMs: Math.round(Number(seconds) * 1000), taskId };
  const [, key, words] = /^(post_start|pre_stop) (is running|has run|has failed)$/.exec(text) ?? [];
  const outcome = HOOK_OUTCOMES[words as keyof typeof HOOK_OUTCOMES];
  return key ? { kind: "hooks", key: key as HookKey, outcome } : { kind: "plain", text };
}

function cut(text: string, words: string): readonly [before: string, after?: string] {
  const at = text.indexOf(words);
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + words.length)];
}
