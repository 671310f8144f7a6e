/** The part of a task's report that is stored in the error of its status: see task-report.ts. This module is pure. */
import { type KnownReason, readCheckReason, readReason, WRITE_ERROR } from "./failure-reasons.js";
import { splitOutput } from "./program-output.js";

/** The words that begin each kind of error. The first match counts. */
export const BEGINNINGS = {
  unhealthy: "task: unhealthy: ",
  "not-healthy-yet": "task: not healthy yet: ",
  // To earlier releases this is one more fault of the primary check.
  superseded: "task: the primary check passes, but another task has taken its place",
  "primary-check": "task: the primary check ",
  post_start: "task: post_start hook ",
  pre_stop: "task: pre_stop hook ",
  "uncertain-end": "may still be running, so it is not replaced yet: ",
  other: "",
} as const;

const KINDS = Object.keys(BEGINNINGS) as readonly (keyof typeof BEGINNINGS)[];
const EXIT = /^task: non-zero exit \((0|[1-9]\d{0,9})\)(?:: (.+))?$/s;

/** Why a task has ended, cannot go on, or gets no traffic. The reason and `isWriteError` are read from its texts. */
export interface Failure extends KnownReason {
  readonly kind: keyof typeof BEGINNINGS | "exit";
  /** Only for the kind "exit". */
  readonly exitStatus?: number;
  /** What follows the words of the kind, for people. */
  readonly detail?: string;
  /** What a check or a hook has printed. It may hold a secret. */
  readonly output?: string;
  readonly isWriteError?: boolean;
}

export function writeFailure({ kind, exitStatus, detail = "", output }: Failure): string {
  const text =
    kind === "exit" ? `task: non-zero exit (${exitStatus})${detail && `: ${detail}`}` : BEGINNINGS[kind] + detail;
  return output === undefined ? text : `${text}: ${output}`;
}

export function readFailure(err: string): Failure {
  const { text, output } = splitOutput(err);
  const isWriteError = WRITE_ERROR.test(err);
  const exit = EXIT.exec(text);
  if (exit) {
    return { kind: "exit", exitStatus: Number(exit[1]), detail: exit[2], output, isWriteError, ...readReason(text) };
  }
  const kind = KINDS.find((one) => text.startsWith(BEGINNINGS[one]))!;
  const reason = kind === "unhealthy" || kind === "not-healthy-yet" ? readCheckReason(err) : readReason(text);
  return { kind, detail: text.slice(BEGINNINGS[kind].length) || undefined, output, isWriteError, ...reason };
}

/**
 * Describes a task whose end cannot be made sure of.
 * @param said what the runtime has answered
 * @param err the error with which the task would end
 */
export function uncertainEnd(said: string, err: string): Failure {
  return { kind: "uncertain-end", detail: err === "" || err.endsWith(said) ? said : `${said} (${err})` };
}

/** Returns a task's error without the words that say only whose it is. */
export function withoutTaskName(err: string, serviceName?: string): string {
  return serviceName && err.startsWith(`${serviceName}.`) ? err.replace(/^\S+: /, "") : err.replace(/^task: /, "");
}
