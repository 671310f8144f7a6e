/** What a rollout has observed for the judge, and what the verdicts mean for its progress, its error and its record. */
import { type Trial, VerdictCause, type Verdicts } from "../../api/generated/tswarm/v1/verdicts.js";
import { answerText } from "../../model/ingress/check-results.js";
import { lostListenerText } from "../../model/ports/awaited-ports.js";
import type { UpdateCause } from "../../model/status/update-report.js";
import { deadlineText } from "../../model/updates/progress-deadline.js";
import { crashTolerance } from "../../model/verdict/crashes.js";
import type { VersionFacts } from "../../model/verdict/facts.js";
import { type Cause, type FailedVerdict, isLostAddress, type Verdict } from "../../model/verdict/verdict.js";
import { endedUpdate } from "../../operations/convergence/assess.js";
import { checkText, failureText, taskOf } from "../../operations/convergence/verdict-text.js";
import type { Progress, ServiceView } from "../../operations/convergence/view.js";
import { serviceName, taskName } from "../../operations/objects.js";
import type { StackView } from "../progress/stack-view.js";
import { taskFailure } from "../progress/task-failure.js";
import { RolloutError } from "../steps.js";

/** The limit on the clocks and crashes in one record. A new leader begins the other trials anew. */
const MAX_STORED_ENTRIES = 1000;

/** A service of the plan that the rollout has written, or need not write. */
export interface AppliedFacts {
  readonly view: ServiceView;
  readonly progress: Progress;
  readonly isWritten: boolean;
  /** Whether its tasks can fail the rollout now. Its routes always can. */
  readonly isCounted: boolean;
  readonly needsHealth: boolean;
}

/** What the rollout knows of its stack in one round. */
export interface RoundFacts {
  readonly view: StackView;
  /** By the names of the services. */
  readonly applied: ReadonlyMap<string, AppliedFacts>;
  /** The names of the services that wait for their write. */
  readonly unwritten: ReadonlySet<string>;
  readonly hasJustWritten: boolean;
}

export interface Judged {
  readonly view: ServiceView;
  readonly facts: VersionFacts;
  readonly verdict: Verdict;
  /** It has not converged while the version is not good. */
  readonly progress: Progress;
}

/** A service whose tasks all run is still waited for while its route fails, or its published port has no listener. */
export function withWait(progress: Progress, { cause }: Verdict, view: ServiceView): Progress {
  if (!progress.converged || !isLostAddress(cause)) return progress;
  const reason = `it ${lossText(cause, view)}`;
  const slot = { key: "", slot: 0, nodeId: "", state: undefined, reason, isAdvice: true };
  return { ...progress, converged: false, slots: [slot] };
}

/** Completes "the task …". */
function lossText(cause: Extract<Cause, { kind: "route" | "port" }>, view: ServiceView): string {
  const task = taskOf(cause, view)!;
  return cause.kind === "route" ? checkText(view.service, task, cause.check) : lostListenerText(task, cause.port);
}

/** @param isOld see {@link RolloutError} @param remark follows the cause in the message */
export function rolloutError(judged: Judged, verdict: FailedVerdict, isOld: boolean, remark = ""): RolloutError {
  const { view, facts } = judged;
  const { cause, limitMs } = verdict;
  const name = serviceName(view.service);
  const message = failureText(verdict, view) + remark;
  if (isLostAddress(cause)) {
    const task = taskOf(cause, view)!;
    const shown = { id: task.id, name: taskName(task), nodeId: task.nodeId, reason: lossText(cause, view) };
    const text = cause.kind === "route" ? answerText(cause.check) : shown.reason;
    const blocker = { kind: "check", taskId: task.id, text } as const;
    const updateCause: UpdateCause = { kind: "deadline", deadline: deadlineText(limitMs), blocker };
    const lost =
      cause.kind === "route" ? { route: { result: cause.check, wasBroken: cause.wasBroken } } : { port: cause.port };
    return new RolloutError(message, name, shown, false, undefined, { updateCause, ...lost });
  }
  const report = cause.kind === "update-ended" ? endedUpdate(view) : undefined;
  // An update that has waited for a database is still in progress. Any other has had the failures that it allows.
  const isAwaited = cause.kind === "crash-loop" && crashTolerance(view.service, facts.release) === "until-loop";
  const endsUpdate = cause.kind === "task-failed" || isAwaited;
  const forUpdater = endsUpdate ? { updateCause: { kind: "task-failed", taskId: cause.taskId } as const } : undefined;
  return new RolloutError(message, name, taskFailure(view), isOld, report, forUpdater);
}

export function storedVerdicts(judged: ReadonlyMap<string, Judged>): Verdicts {
  let entries = 0;
  const services = [...judged].map(([service, { verdict }]) => {
    const { state, cause, deadlineMs, trial } = verdict;
    entries += sizeOf(trial);
    const isKept = state !== "failed" && entries <= MAX_STORED_ENTRIES;
    return {
      service,
      state,
      cause: cause && VerdictCause.fromPartial(cause),
      deadlineMs: deadlineMs && Math.ceil(deadlineMs),
      trial: isKept ? trial : undefined,
    };
  });
  return { services };
}

function sizeOf({ clocks, crashes }: Trial): number {
  return clocks.length + (crashes ? crashes.seenTaskIds.length + crashes.counted.length : 0);
}
