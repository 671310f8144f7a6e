/** Decides what an answer means for a task's route check, and when to ask again. This module is pure. */
import { CheckOutcome, type CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import {
  fails,
  hasAnswer,
  isLostPage,
  isRejection,
  looksLikeStart,
  passes,
  TOO_MANY_REQUESTS,
} from "./check-results.js";

export interface CheckAnswer {
  /** 0 when there is a failure. */
  readonly status: number;
  readonly failure?: CheckOutcome;
  readonly isRedirected: boolean;
}

export interface CheckState {
  readonly result: CheckResult;
  /** The weight of the failures since the last pass. */
  readonly failures: number;
  /** The last answer other than 429. Silence is no answer. */
  readonly lastAnswer?: CheckAnswer | undefined;
  /** The status of the last answer, and how often it has come again, while asking faster would do harm. */
  readonly repeated?: { readonly status: number; readonly count: number } | undefined;
}

/** A task that has passed fails at this weight: three errors, two time-outs, or one less if visitors' requests fail. */
const FAILURE_THRESHOLD = 3;
const NOT_IMPLEMENTED = 501;
const INTERVAL_MS = 30_000;
const RETRY_MS = 1000;
/** The interval for a task that fails although it should pass, and for one whose visitors' requests fail. */
export const SHORT_INTERVAL_MS = 5000;
/** A starting task is asked after this share of its age, which is the most that its start is prolonged by. */
const START_SHARE = 0.08;
const MIN_INTERVAL_MS = 200;
/** The interval after a wrong answer or a 429. It doubles with each repetition, since an error may send a mail. */
const FIRST_BACKOFF_MS = 500;

/** @param isSuspect whether visitors' requests have failed since the last check */
export function judgeAnswer(state: CheckState, given: CheckAnswer, isSuspect = false): CheckState {
  const { result, failures } = state;
  const isLimited = given.status === TOO_MANY_REQUESTS;
  // A rate limiter answers in the application's place, so its answer says nothing new.
  const answer = (isLimited && (state.lastAnswer ?? answerIn(result))) || given;
  const { status, isRedirected } = answer;
  const outcome = answer.failure ?? (isBad(status, result) ? CheckOutcome.CHECK_BAD_STATUS : CheckOutcome.CHECK_PASSED);
  const seen = { ...result, outcome, status, isRedirected };
  const lastAnswer = hasAnswer(seen) && status !== TOO_MANY_REQUESTS ? answer : state.lastAnswer;
  if (passes(seen)) {
    const goodStatus = status === TOO_MANY_REQUESTS ? result.goodStatus : status;
    return { result: { ...seen, goodStatus, hasPassed: true }, failures: 0, lastAnswer };
  }
  const weight = failures + (outcome === CheckOutcome.CHECK_TIMED_OUT ? 2 : 1) + Number(isSuspect);
  if (passes(result) && weight < FAILURE_THRESHOLD) return { result, failures: weight, lastAnswer };
  const isWrong = !looksLikeStart(seen);
  const count = state.repeated?.status === given.status ? state.repeated.count + 1 : 0;
  return {
    result: isWrong ? { ...seen, hasAnsweredWrongly: true } : seen,
    failures: weight,
    lastAnswer,
    repeated: isWrong || isLimited ? { status: given.status, count } : undefined,
  };
}

function isBad(status: number, { goodStatus, isStrict }: CheckResult): boolean {
  if (isRejection(status)) return goodStatus !== 0 && !isRejection(goodStatus);
  return (status >= 500 && status !== NOT_IMPLEMENTED) || (isStrict === true && isLostPage(status, goodStatus));
}

/** Returns the answer in a result that an earlier agent has left. */
function answerIn(result: CheckResult): CheckAnswer | undefined {
  const { outcome, status, isRedirected } = result;
  if (!hasAnswer(result)) return undefined;
  return { status, isRedirected, ...(outcome === CheckOutcome.CHECK_REDIRECT_LOOP && { failure: outcome }) };
}

/** Whether a task still counts as passing, although its last answers have failed. */
export function isInDoubt({ result, failures }: CheckState): boolean {
  return failures > 0 && !fails(result);
}

/** @param ageMs the time since the first check, or since the task has first passed */
export function checkIntervalMs({ result, failures, repeated }: CheckState, ageMs: number): number {
  if (passes(result)) return failures > 0 ? RETRY_MS : Math.min(2 * (RETRY_MS + ageMs), INTERVAL_MS);
  const maxMs = result.isRequired || result.goodStatus !== 0 ? SHORT_INTERVAL_MS : INTERVAL_MS;
  const backoffMs = repeated ? Math.min(FIRST_BACKOFF_MS * 2 ** repeated.count, INTERVAL_MS) : 0;
  return Math.max(Math.min(Math.max(ageMs * START_SHARE, MIN_INTERVAL_MS), maxMs), backoffMs);
}
