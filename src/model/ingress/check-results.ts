/** Reads the results of a task's route checks, which the leader keeps in a label of the task. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { CheckOutcome, CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { CHECK_RESULTS_LABEL } from "../labels/task-label.js";

/** How long a check waits for the headers of an answer. */
export const CHECK_TIMEOUT_MS = 10_000;

export const FORBIDDEN = 403;
export const TOO_MANY_REQUESTS = 429;

const START_STATUSES: readonly number[] = [502, 503, 504];
const NONE: readonly CheckResult[] = [];
const PARSED = new WeakMap<object, readonly CheckResult[]>();

/** Returns the last results, also of a task that has ended. A task that is not checked has none. */
export function storedResults({ annotations }: Pick<Task, "annotations">): readonly CheckResult[] {
  const text = annotations?.labels[CHECK_RESULTS_LABEL];
  if (text === undefined) return NONE;
  return getOrAdd(PARSED, annotations!.labels, () => {
    const list: unknown = attempt(() => JSON.parse(text), SyntaxError);
    return Array.isArray(list) ? list.map((one) => CheckResult.fromPartial(one ?? {})) : NONE;
  });
}

/** Returns the results of a task that runs and is meant to. */
export function checkResults(task: Task): readonly CheckResult[] {
  return task.status?.state === TaskState.RUNNING && task.desiredState <= TaskState.RUNNING
    ? storedResults(task)
    : NONE;
}

/** Returns the value of the label; undefined without results. */
export function resultsLabel(results: readonly CheckResult[]): string | undefined {
  if (results.length === 0) return undefined;
  return JSON.stringify(results.map(CheckResult.fromPartial), (_key, value: unknown) => value || undefined);
}

export function passes({ outcome }: Pick<CheckResult, "outcome">): boolean {
  return outcome === CheckOutcome.CHECK_PASSED;
}

export function fails({ outcome }: Pick<CheckResult, "outcome">): boolean {
  return outcome > CheckOutcome.CHECK_PASSED;
}

/** Servers answer so to a host name that they do not know, and some to any request that is not for a WebSocket. */
export function isRejection(status: number): boolean {
  return status === 400 || status === 421;
}

/** A server answers so when it cannot load its application, or when the application refuses the host name. */
export function isLostPage(status: number, goodStatus: number): boolean {
  return (status === FORBIDDEN || status === 404) && goodStatus >= 200 && goodStatus < 400;
}

/** Whether a check that does not pass has got what a program gives while it starts, or a server in front of it. */
export function looksLikeStart({ outcome, status }: Pick<CheckResult, "outcome" | "status">): boolean {
  if (outcome === CheckOutcome.CHECK_BAD_STATUS) return START_STATUSES.includes(status);
  return outcome !== CheckOutcome.CHECK_REDIRECT_LOOP;
}

/** Whether a check fails with an answer that no start explains. Until a task has passed, an earlier one counts too. */
export function answersWrongly(result: CheckResult): boolean {
  return fails(result) && (!looksLikeStart(result) || (!result.hasPassed && result.hasAnsweredWrongly === true));
}

/** Whether the task has answered in HTTP, with whatever status. */
export function hasAnswer({ outcome }: CheckResult): boolean {
  return outcome >= CheckOutcome.CHECK_PASSED && outcome <= CheckOutcome.CHECK_REDIRECT_LOOP;
}

/** Whether the application lacks the path that a label names. That passes, so a misspelled path checks little. */
export function isUnknownPath({ isCustom, status }: CheckResult): boolean {
  return isCustom && status === 404;
}

/** Whether a failure is more than a rare exception, so that taking tasks out of rotation would only load the others. */
export function isMajority(failing: number, serving: number): boolean {
  return 2 * failing > serving;
}

/**
 * Whether a task gets no requests because it has yet to pass, even if no other task serves. One that answers 403 may be
 * a site that its owner has locked, and that still admits some visitors.
 */
export function awaitsFirstPass({ mustPassFirst, hasPassed, status }: CheckResult): boolean {
  return mustPassFirst === true && !hasPassed && status !== FORBIDDEN;
}

/** Whether the proxies use a task, as far as the results show it. @param ofRoute those of all tasks for its route */
export function isInRotation(result: CheckResult, ofRoute: readonly CheckResult[]): boolean {
  if (passes(result)) return true;
  if (awaitsFirstPass(result)) return false;
  const serving = ofRoute.filter(({ hasPassed }) => hasPassed);
  return result.hasPassed ? isMajority(serving.filter(fails).length, serving.length) : !serving.some(passes);
}

/** Completes "the task …". */
export function answerText({ outcome, status, isRedirected, url }: CheckResult): string {
  const where = isRedirected ? `after a redirect from ${url}` : `at ${url}`;
  switch (outcome) {
    case CheckOutcome.CHECK_PENDING:
      return `has not answered yet ${where}`;
    case CheckOutcome.CHECK_REDIRECT_LOOP:
      return `redirects in a loop at ${url}`;
    case CheckOutcome.CHECK_TIMED_OUT:
      return `gives no answer within ${CHECK_TIMEOUT_MS / 1000} s ${where}`;
    case CheckOutcome.CHECK_REFUSED:
      return `refuses the connection ${where}`;
    case CheckOutcome.CHECK_NO_ANSWER:
      return `gives no valid answer ${where}`;
    default:
      return `answers ${status} ${where}`;
  }
}
