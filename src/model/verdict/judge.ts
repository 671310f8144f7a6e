/**
 * The one judge of a service's version: it is starting, good, or has failed for a cause. The updater, a deployment and
 * tsctl's waits all call it, each with the facts that it has observed. The module is pure.
 */
import { UpdateConfig_FailureAction as FailureAction } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Trial, Trial_Clock } from "../../api/generated/tswarm/v1/verdicts.js";
import { checkFaults, healthFaults, routeFaults } from "./answers.js";
import { countCrashes, crashFaults } from "./crashes.js";
import { deadEnd } from "./dead-ends.js";
import type { VersionFacts } from "./facts.js";
import { listenerFaults } from "./listeners.js";
import type { Fault, Verdict } from "./verdict.js";

/**
 * @param nowMs by the clock of the earlier verdicts, which for the updater is that of the store
 * @param before the trial of the last verdict on this version
 */
export function judge(facts: VersionFacts, nowMs: number, before?: Trial): Verdict {
  const { crashes, newCrashes } = countCrashes(facts, before?.crashes);
  // Of several faults whose time is over, the first is the cause.
  const faults = [
    ...updateFaults(facts),
    ...deadEndFaults(facts),
    ...checkFaults(facts),
    ...healthFaults(facts),
    ...crashFaults(facts, crashes, newCrashes),
    ...routeFaults(facts),
    ...listenerFaults(facts),
  ];
  const timed = faults.map((fault) => timeFault(fault, nowMs, before));
  const trial = { crashes, clocks: timed.flatMap(({ clock }) => clock ?? []) };
  const hasNewCrash = newCrashes.length > 0;
  const overdue = timed.find(({ fault, deadlineMs }) => deadlineMs <= nowMs && !fault.isUnconfirmed);
  if (overdue) {
    const { cause, limitMs } = overdue.fault;
    return { state: "failed", cause, limitMs, trial, hasNewCrash, needsFreshAnswers: false };
  }
  const [first] = timed.toSorted((a, b) => a.deadlineMs - b.deadlineMs);
  return {
    state: facts.isConverged && !first ? "good" : "starting",
    cause: first?.fault.cause,
    deadlineMs: first && Number.isFinite(first.deadlineMs) ? first.deadlineMs : undefined,
    trial,
    hasNewCrash,
    // A check that keeps failing is repeated rarely, and the service that it has waited for may be ready now.
    needsFreshAnswers: timed.some((one) => one.fault.isUnconfirmed && (one.deadlineMs <= nowMs || one.hasLostExcuse)),
  };
}

interface TimedFault {
  readonly fault: Fault;
  readonly deadlineMs: number;
  readonly clock?: Trial_Clock;
  readonly hasLostExcuse?: boolean;
}

function timeFault(fault: Fault, nowMs: number, before: Trial | undefined): TimedFault {
  const { cause, limitMs, isExcused = false } = fault;
  if (limitMs === 0) return { fault, deadlineMs: nowMs };
  if (fault.sinceMs !== undefined) return { fault, deadlineMs: fault.sinceMs + limitMs };
  const key = `${cause.kind} ${fault.key}`;
  if (isExcused) return { fault, deadlineMs: Number.POSITIVE_INFINITY, clock: { key, sinceMs: undefined } };
  const earlier = before?.clocks.find((clock) => clock.key === key);
  // The clock of a former leader may have been ahead.
  const sinceMs = Math.min(earlier?.sinceMs ?? nowMs, nowMs);
  const hasLostExcuse = earlier !== undefined && earlier.sinceMs === undefined;
  return { fault, deadlineMs: sinceMs + limitMs, clock: { key, sinceMs }, hasLostExcuse };
}

/** Applies Swarm's `update_config`, and the progress deadline. */
function updateFaults({ update }: VersionFacts): readonly Fault[] {
  if (!update) return [];
  const { failureAction, maxFailureRatio, deadlineMs, slots, failedSlots, lastFailedTaskId, stalledSinceMs } = update;
  // The ratio is a single-precision float on the wire, so it is compared at that precision.
  const hasTooManyFailures = failedSlots > 0 && Math.fround(failedSlots / slots) > maxFailureRatio;
  if (hasTooManyFailures && failureAction !== FailureAction.CONTINUE)
    return [{ cause: { kind: "task-failed", taskId: lastFailedTaskId! }, limitMs: 0 }];
  if (stalledSinceMs === undefined) return [];
  return [{ cause: { kind: "no-progress" }, limitMs: deadlineMs, sinceMs: stalledSinceMs }];
}

function deadEndFaults({ service, tasks }: VersionFacts): readonly Fault[] {
  const cause = tasks && deadEnd(service, tasks);
  return cause ? [{ cause, limitMs: 0 }] : [];
}
