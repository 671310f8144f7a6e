/** The part of a task's report that is stored in the error of its status: see task-report.ts. This module is pure. */
import { checkReason, ENGINE_REASONS, type KnownReason, WRITE_ERROR } from "./failure-reasons.js";

/** The words that begin each kind of error. A status without a report is read by them, so they must not change. */
export const BEGINNINGS = {
  unhealthy: "task: unhealthy: ",
  "not-healthy-yet": "task: not healthy yet: ",
  superseded: "task: the primary check passes, but another task has taken its place",
  "primary-check": "task: the primary check ",
  post_start: "task: post_start hook ",
  pre_stop: "task: pre_stop hook ",
  "uncertain-end": "may still be running, so it is not replaced yet: ",
  other: "",
} as const;

/** Why a task has ended, cannot go on, or gets no traffic. */
export interface Failure extends KnownReason {
  readonly kind: keyof typeof BEGINNINGS | "exit";
  /** Only for the kind "exit". */
  readonly exitStatus?: number;
  /** What follows the words of the kind, for people. */
  readonly detail?: string;
  /** What a check or a hook has printed. It may hold a secret. */
  readonly output?: string;
  /** Whether a health check has ended with status 127, which a shell has for a command that it cannot find. */
  readonly isNotFound?: boolean;
  readonly isWriteError?: boolean;
}

/** Returns the sentence of a failure without any program's output, which is what a log may show. */
export function failureText({ kind, exitStatus, detail = "" }: Failure): string {
  return kind === "exit" ? `task: non-zero exit (${exitStatus})${detail && `: ${detail}`}` : BEGINNINGS[kind] + detail;
}

export function writeFailure(failure: Failure | undefined): string {
  return failure ? failureText(failure) + (failure.output === undefined ? "" : `: ${failure.output}`) : "";
}

/** Adds to a failure what the words of other programs in it say: those of an engine, a shell or the kernel. */
export function withQuotedReason(failure: Failure): Failure {
  const { kind, detail = "", output, isNotFound } = failure;
  const isWriteError = WRITE_ERROR.test(`${detail} ${output}`) || undefined;
  const reason = failure.reason ?? ENGINE_REASONS.find(([, pattern]) => pattern.test(detail))?.[0];
  const isCheck = kind === "unhealthy" || kind === "not-healthy-yet";
  return { ...failure, isWriteError, ...(isCheck ? checkReason(output, isNotFound) : { reason }) };
}

/**
 * Describes a task whose end cannot be made sure of.
 * @param said what the runtime has answered
 * @param final the failure with which the task would end
 */
export function uncertainEnd(said: string, final: Failure | undefined): Failure {
  const kind = "uncertain-end";
  // Nothing has ended the task yet, from outside or by a check.
  const { reason, missing } = (final?.reason !== "outside" && final?.kind !== "unhealthy" && final) || {};
  if (!final || writeFailure(final).endsWith(said)) return { kind, reason, missing, detail: said };
  // The bracket closes after the output, if there is one.
  const detail = `${said} (${failureText(final)}${final.output ? "" : ")"}`;
  return { kind, reason, missing, detail, output: final.output && `${final.output})` };
}

/** Returns a task's error without the words that say only whose it is. */
export function withoutTaskName(err: string, serviceName?: string): string {
  return serviceName && err.startsWith(`${serviceName}.`) ? err.replace(/^\S+: /, "") : err.replace(/^task: /, "");
}
