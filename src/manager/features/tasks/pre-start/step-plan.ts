/** Decides what to do next about a service's pre-start steps. The functions are pure. */

import type { Node, Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../../../api/time.js";
import { stepsOf } from "../../../../model/hooks/pre-start.js";
import { isDown } from "../../../../model/nodes/node-state.js";
import { endedFromOutside } from "../../../../model/status/task-facts.js";
import type { Blocker, UpdateCause, UpdateReport } from "../../../../model/status/update-report.js";
import { deadlineText, progressDeadlineMs } from "../../../../model/updates/progress-deadline.js";
import { serviceName } from "../../../calls/names.js";
import { iterationOf } from "../../../orchestrator/new-task.js";
import { mayRestart } from "../../../orchestrator/restart.js";
import { changedMs, createdMs } from "../../../orchestrator/slot.js";
import { hasEnded, stateOf } from "../../../task-rules/task-life.js";
import type { PendingRun } from "./pending-runs.js";

export interface StepFacts {
  readonly service: Service;
  readonly run: PendingRun | undefined;
  readonly job: Service | undefined;
  /** The tasks of the job, oldest first. */
  readonly tasks: readonly Task[];
  readonly nowMs: number;
  node(id: string): Node | undefined;
}

export type StepDecision =
  | { readonly kind: "wait"; readonly report?: UpdateReport; readonly untilMs?: number }
  /** Starts the step that follows those that have passed. */
  | { readonly kind: "start"; readonly passed: number }
  /** All steps have passed, and the service's tasks may be created. */
  | { readonly kind: "all-passed" }
  /** The update has failed. A step that has not ended goes on, and is waited for if the update is resumed. */
  | { readonly kind: "fail"; readonly cause: UpdateCause; readonly hasEnded: boolean }
  /** Keeps a step that is no longer wanted from beginning. */
  | { readonly kind: "cancel" }
  | { readonly kind: "remove-job" };

interface StepNumber {
  readonly step: number;
  readonly steps: number;
}

const IDLE: StepDecision = { kind: "wait" };

export function decideStep(facts: StepFacts): StepDecision {
  const { service, run, job } = facts;
  const state = service.updateStatus?.state;
  if (!run || state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED) return decideIdle(facts);
  const step = { step: run.passed + 1, steps: stepsOf(service.spec).length };
  if (run.started && run.started.jobId !== job?.id) {
    return { kind: "fail", cause: { kind: "step-removed", ...step }, hasEnded: true };
  }
  if (job && isEnabled(job) && run.started?.iteration === iterationOf(job)) return follow(facts, run, job, step);
  // Stopping a schema migration halfway does more harm than waiting for it.
  const earlier = facts.tasks.find((task) => hasBegun(task, facts));
  if (!earlier) return { kind: "start", passed: run.passed };
  const why = `a step of an earlier version is still running; to stop that step, run "tsctl service rm ${serviceName(job!)}"`;
  return waitUntilLate(facts, 0, { kind: "step-waiting", ...step, error: why }, { kind: "other", quote: why });
}

/** Decides while no step is to run. The job of a failed version stays, for its logs. */
function decideIdle(facts: StepFacts): StepDecision {
  const { service, job, tasks } = facts;
  if (!job || tasks.some((task) => hasBegun(task, facts))) return IDLE;
  const wasRolledBack = (service.updateStatus?.state ?? 0) >= UpdateState.ROLLBACK_STARTED;
  if (stepsOf(service.spec).length === 0 && !wasRolledBack) return { kind: "remove-job" };
  return isEnabled(job) && !hasFinished(ownTasks(job, tasks)) ? { kind: "cancel" } : IDLE;
}

/** Follows the step that was started. */
function follow(facts: StepFacts, run: PendingRun, job: Service, step: StepNumber): StepDecision {
  const own = ownTasks(job, facts.tasks);
  const last = own.at(-1);
  if (own.some((task) => stateOf(task) === TaskState.COMPLETE)) {
    const passed = run.passed + 1;
    return passed < stepsOf(facts.service.spec).length ? { kind: "start", passed } : { kind: "all-passed" };
  }
  const name = serviceName(job);
  if (last && isLost(last, facts)) return { kind: "start", passed: run.passed };
  if (last && hasFinished(own)) {
    const logsOf = stateOf(last) === TaskState.FAILED ? name : undefined;
    const cause: UpdateCause = { kind: "step-failed", ...step, quote: last.status?.err ?? "", logsOf };
    return { kind: "fail", cause, hasEnded: true };
  }
  const err = last && !hasEnded(last) ? last.status?.err : "";
  const isRunning = last !== undefined && hasBegun(last, facts);
  // A pull reports as it goes, and may take as long as it needs.
  const progressMs = last ? (err ? createdMs(last) : changedMs(last)) : timestampMs(job.jobStatus?.lastExecution);
  const blocker: Blocker = isRunning
    ? { kind: "running-step", ...step, job: name }
    : { kind: "waiting-step", ...step, error: err || undefined };
  const report: UpdateReport = err
    ? { kind: "step-waiting", ...step, error: err }
    : { kind: "step-running", ...step, job: name };
  return waitUntilLate(facts, progressMs, report, blocker);
}

function waitUntilLate(
  { service, nowMs }: StepFacts,
  progressMs: number,
  report: UpdateReport,
  blocker: Blocker,
): StepDecision {
  const deadlineMs = progressDeadlineMs(service);
  const untilMs = Math.max(progressMs, timestampMs(service.updateStatus?.startedAt)) + deadlineMs;
  if (nowMs < untilMs) return { kind: "wait", report, untilMs: Number.isFinite(untilMs) ? untilMs : undefined };
  return { kind: "fail", cause: { kind: "deadline", deadline: deadlineText(deadlineMs), blocker }, hasEnded: false };
}

function ownTasks(job: Service, tasks: readonly Task[]): readonly Task[] {
  return tasks.filter(({ jobIteration }) => jobIteration?.index === iterationOf(job));
}

/** Whether the job will create no further task in this run. */
function hasFinished(own: readonly Task[]): boolean {
  const last = own.at(-1);
  return last !== undefined && hasEnded(last) && !mayRestart({ number: 1, nodeId: "", tasks: own }, last);
}

function isEnabled({ spec }: Service): boolean {
  return spec?.mode?.$case === "replicatedJob" && spec.mode.value.totalCompletions > 0;
}

/** Whether the step's command runs now. */
function hasBegun(task: Task, facts: StepFacts): boolean {
  return stateOf(task) >= TaskState.STARTING && !hasEnded(task) && !isNodeSilent(task, facts);
}

/** Whether the step was cut short by the loss or the drain of its node, or by a restart of its engine, so that its result is unknown. */
function isLost(task: Task, facts: StepFacts): boolean {
  const state = stateOf(task);
  if (state === TaskState.SHUTDOWN || state === TaskState.ORPHANED || endedFromOutside(task)) return true;
  return state >= TaskState.STARTING && !hasEnded(task) && isNodeSilent(task, facts);
}

function isNodeSilent({ nodeId }: Task, facts: StepFacts): boolean {
  const node = facts.node(nodeId);
  return node === undefined || isDown(node);
}
