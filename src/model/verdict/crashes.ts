/** The judge's rules for tasks that end by themselves. The module is pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  RestartPolicy_RestartCondition as Restart,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Trial_Crash as Crash, Trial_Crashes as Crashes } from "../../api/generated/tswarm/v1/verdicts.js";
import { durationMs, timestampMs } from "../../api/time.js";
import { hasCrashed, hasFailedByItself } from "../failure-series.js";
import { isScheduled } from "../schedules/labels.js";
import { isJob } from "../service-spec.js";
import { checksumOf } from "../status/sentence-table.js";
import { endedFromOutside, failureKey } from "../status/task-facts.js";
import { createdMs, hasFailed, isComplete, isJobDone, isRunning, slotKey } from "../task-states.js";
import { isUpdating } from "../updates/last-converged.js";
import type { PlanFacts, VersionFacts } from "./facts.js";
import { LIMITS } from "./limits.js";
import type { Fault } from "./verdict.js";

/** Which crashes a new version survives. */
export type CrashTolerance =
  /** No crash, for as long as the release is watched. */
  | "none"
  /** Those that `update_config` allows. */
  | "configured"
  /** All but a crash loop, since many programs crash until their database is ready. */
  | "until-loop";

export function crashTolerance({ spec }: Service, plan: PlanFacts | undefined): CrashTolerance {
  const { failureAction = FailureAction.PAUSE, maxFailureRatio = 0 } = spec?.update ?? {};
  // These settings say that the update may have failures.
  if (!plan?.isUpdate || failureAction === FailureAction.CONTINUE || maxFailureRatio > 0) return "configured";
  if (!plan.restartsDatabase) return "none";
  return failureAction === FailureAction.ROLLBACK ? "configured" : "until-loop";
}

/** A task that an update has started, and that has ended by itself. */
export interface EndedTask {
  readonly task: Task;
  /** Whether it has ended before it came up, or within the `monitor` time after that. */
  readonly isEarly: boolean;
  readonly isRestarted: boolean;
}

/**
 * Says what the end of a task means for its slot in the updater's tally.
 * @returns "excused" if the slot waits for its next task, and undefined if the end is no matter of the update
 */
export function judgeEnd(ended: EndedTask, tolerance: CrashTolerance): "failed" | "excused" | undefined {
  const { task, isEarly, isRestarted } = ended;
  if (!isEarly) return tolerance === "none" && hasFailedByItself(task) ? "failed" : undefined;
  return tolerance === "until-loop" && hasCrashed(task) && isRestarted ? "excused" : "failed";
}

/** Whether a task has failed, or has ended and is replaced although it should go on running. */
export function isCrash(task: Task): boolean {
  const { jobIteration, desiredState, spec } = task;
  if (hasFailed(task)) return !endedFromOutside(task);
  const isRestarted = (spec?.restart?.condition ?? Restart.ANY) === Restart.ANY;
  return isComplete(task) && !jobIteration && desiredState < TaskState.REMOVE && isRestarted;
}

/** Adds the new crashes to those of the trial. A cluster's task history may be shorter than a crash loop. */
export function countCrashes(
  { service, tasks, release }: VersionFacts,
  before: Crashes | undefined,
): { readonly crashes: Crashes | undefined; readonly newCrashes: readonly Task[] } {
  // The runs of a scheduled job are not started by a change, so their failures must not fail one.
  if (!tasks || isScheduled(service)) return { crashes: undefined, newCrashes: [] };
  const ended = tasks.current.filter(isCrash).sort((a, b) => createdMs(a) - createdMs(b));
  const seen = new Set(before?.seenTaskIds);
  const newCrashes = ended.filter((task) => (before ? !seen.has(task.id) : !isOver(task, service, tasks.current)));
  const added = newCrashes.map(
    (task): Crash => ({ taskId: task.id, slot: slotKey(task), errorChecksum: checksumOf(failureKey(task), "") }),
  );
  const bySlot = Map.groupBy(release?.excuses.crashes ? [] : [...(before?.counted ?? []), ...added], (one) => one.slot);
  const crashes = {
    seenTaskIds: ended.map(({ id }) => id),
    counted: [...bySlot.values()].flatMap((inSlot) => inSlot.slice(-LIMITS.crashes)),
    // A crash that precedes the trial may belong to an earlier attempt, whose cause is gone.
    firstTaskId: before && (before.firstTaskId ?? newCrashes.find(hasFailedByItself)?.id),
  };
  return { crashes, newCrashes };
}

export function crashFaults(
  facts: VersionFacts,
  crashes: Crashes | undefined,
  newCrashes: readonly Task[],
): readonly Fault[] {
  const { service, release } = facts;
  // The updater decides how an update ends. It cannot count a loop, since it does not see the other services start.
  if (!crashes || (isUpdating(service) && !release)) return [];
  const isUpdatersTurn = isUpdating(service) && release?.isKnownToUpdater;
  const { firstTaskId: taskId } = crashes;
  if (taskId !== undefined && !isUpdatersTurn && crashTolerance(service, release) === "none")
    return [{ cause: { kind: "task-failed", taskId }, limitMs: 0 }];
  return hasFewAttempts(service) ? [] : crashLoops(facts.tasks!.current, crashes.counted, newCrashes);
}

function crashLoops(tasks: readonly Task[], counted: readonly Crash[], newCrashes: readonly Task[]): readonly Fault[] {
  const succeeding = new Set(tasks.filter(succeeds).map(slotKey));
  const justCrashed = new Set(newCrashes.map(slotKey));
  return [...Map.groupBy(counted, ({ slot }) => slot)].flatMap(([slot, inSlot]): Fault[] => {
    const { taskId, errorChecksum } = inSlot.at(-1)!;
    const same = inSlot.filter((one) => one.errorChecksum === errorChecksum).length;
    const isAtLimit = inSlot.length >= LIMITS.crashes;
    // A program that runs for a moment each time may be running whenever it is seen.
    if (succeeding.has(slot) && !(isAtLimit && justCrashed.has(slot))) return [];
    if (same < LIMITS.sameCrashes && !isAtLimit) return [];
    const count = same >= LIMITS.sameCrashes ? same : inSlot.length;
    return [{ cause: { kind: "crash-loop", taskId, count }, limitMs: 0 }];
  });
}

/** Whether a crash is over when the trial begins: it is older than the service's last change, or its slot has recovered. */
function isOver(crashed: Task, service: Service, tasks: readonly Task[]): boolean {
  if (timestampMs(crashed.meta?.updatedAt) < timestampMs(service.meta?.updatedAt)) return true;
  return tasks.some((task) => slotKey(task) === slotKey(crashed) && succeeds(task));
}

function succeeds(task: Task): boolean {
  return isRunning(task) || isJobDone(task);
}

/** Whether the cluster gives up soon by itself, or a job says how often it shall be tried. The last attempt decides then. */
function hasFewAttempts({ spec }: Service): boolean {
  const { maxAttempts = 0, window } = spec?.task?.restart ?? {};
  return maxAttempts > 0 && durationMs(window, 0) === 0 && (isJob(spec) || maxAttempts < LIMITS.crashes);
}
