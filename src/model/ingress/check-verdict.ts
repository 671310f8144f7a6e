/** Decides what an answer means for a task's route check, and when to ask again. This module is pure. */
import { CheckOutcome, type CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { isRejection, passes } from "./check-results.js";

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

/** @param isSuspect whether visitors' requests have failed since the last check */
export function judgeAnswer({ result, failures }: CheckState, answer: CheckAnswer, isSuspect = false): CheckState {
  const { status, isRedirected } = answer;
  const isNewRejection = isRejection(status) && result.goodStatus !== 0 && !isRejection(result.goodStatus);
  const isBad = isNewRejection || (status >= 500 && status !== NOT_IMPLEMENTED);
  const outcome = answer.failure ?? (isBad ? CheckOutcome.CHECK_BAD_STATUS : CheckOutcome.CHECK_PASSED);
  const seen = { ...result, outcome, status, isRedirected };
  if (passes(seen)) return { result: { ...seen, goodStatus: status, hasPassed: true }, failures: 0 };
  const weight = failures + (outcome === CheckOutcome.CHECK_TIMED_OUT ? 2 : 1) + Number(isSuspect);
  return { result: passes(result) && weight < FAILURE_THRESHOLD ? result : seen, failures: weight };
}

/** @param ageMs the time since the first check, or since the task has first passed */
export function checkIntervalMs({ result, failures }: CheckState, ageMs: number): number {
  if (passes(result)) return failures > 0 ? RETRY_MS : Math.min(2 * (RETRY_MS + ageMs), INTERVAL_MS);
  const maxMs = result.isRequired || result.goodStatus !== 0 ? SHORT_INTERVAL_MS : INTERVAL_MS;
  return Math.min(Math.max(ageMs * START_SHARE, MIN_INTERVAL_MS), maxMs);
}
