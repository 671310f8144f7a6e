/** Tracks the services that a rollout has written or need not write: their progress, and whether they have failed. */

import type { Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { isJob } from "../model/service-spec.js";
import { endedUpdate } from "../operations/convergence/assess.js";
import { RouteCheckWait } from "../operations/convergence/route-check-wait.js";
import { StopWait } from "../operations/convergence/stop-wait.js";
import type { Progress, ServiceView } from "../operations/convergence/view.js";
import { removedError, specDifferences } from "./changed-services.js";
import { hasFreedResources } from "./handovers.js";
import { HealthWait, unhealthyTask } from "./health-wait.js";
import { replacesTasks } from "./plan/service-change.js";
import { BY_ID } from "./plan/service-fields.js";
import { checkService, isRolledBack } from "./progress/concurrent-changes.js";
import { CrashLoops } from "./progress/crash-loops.js";
import { hasPassedSteps, isConditionMet, progressOf, wasStopped } from "./progress/service-progress.js";
import type { StackView } from "./progress/stack-view.js";
import { taskFailure } from "./progress/task-failure.js";
import type { Dependency } from "./stack.js";
import { RolloutError, type RolloutPlan, type RolloutService, type RolloutServiceState } from "./steps.js";
import { EarlyCrashes, type Resumptions } from "./verdict/early-crashes.js";
import { NewCrashes } from "./verdict/new-crashes.js";

interface AppliedService {
  /** The service as the rollout has written or found it. Any later change of its tasks is another client's. */
  readonly baseline: Service;
  /** Whether it needs no write, and was already down when the rollout began. */
  readonly wasDownBefore: boolean;
  /** Whether a rollback in its status is no failure, because it leads to the specification of the plan. */
  rollbackWanted: boolean;
  /** The version that was last compared with `baseline`. The comparison is slow, so each version gets only one. */
  checkedVersion?: number | undefined;
}

interface AssessedService {
  readonly planned: RolloutService;
  readonly view: ServiceView;
  readonly progress: Progress;
  readonly wasDownBefore: boolean;
  /** Whether its update is being rolled back, so that its tasks are not those that dependents wait for. */
  readonly isRollingBack: boolean;
  readonly unhealthy: Task | undefined;
  /** Whether a crash has paused its update, which a restart of the database may explain. */
  readonly isExcused: boolean;
}

const CONDITION_TEXTS: Readonly<Record<string, string>> = {
  started: "start",
  healthy: "be healthy",
  completed: "complete",
  migrated: "finish its pre-start steps",
  freed: "let go",
};

/** All maps have the keys of the plan's services. */
export class AppliedServices {
  /** Why services have failed that are optional, or part of an undo. The rollout goes on without them. */
  readonly toleratedFailures = new Map<string, string>();
  readonly #plan: RolloutPlan;
  readonly #applied = new Map<string, AppliedService>();
  readonly #crashLoops = new CrashLoops();
  readonly #stops = new StopWait();
  readonly #health = new HealthWait();
  readonly #checks = new RouteCheckWait();
  readonly #crashes: NewCrashes;
  readonly #earlyCrashes: EarlyCrashes;
  #excused: readonly ServiceView[] = [];

  constructor(plan: RolloutPlan) {
    this.#plan = plan;
    this.#crashes = new NewCrashes(plan);
    this.#earlyCrashes = new EarlyCrashes(plan);
  }

  get isComplete(): boolean {
    return this.#applied.size === this.#plan.services.length;
  }

  /** Whether a task has failed between the last two assessments. */
  get hasNewFailure(): boolean {
    return this.#crashLoops.hasNewFailure;
  }

  /** Says which of the updates that were paused at the last assessment can go on. */
  resumptions(nowMs: number): Resumptions {
    return this.#earlyCrashes.resumptions(this.#excused, nowMs);
  }

  has({ key }: RolloutService): boolean {
    return this.#applied.has(key);
  }

  add({ key }: RolloutService, baseline: Service, wasDownBefore = false): void {
    this.#applied.set(key, { baseline, wasDownBefore, rollbackWanted: isRolledBack(baseline) });
    this.#health.extend();
  }

  /** Returns the states of all services of the plan. @throws ClientError when a required service has failed */
  assess(view: StackView, nowMs: number): readonly RolloutServiceState[] {
    const { services } = this.#plan;
    const assessed = new Map<string, AssessedService | undefined>(
      services.map((one) => [one.key, this.#assess(one, view)]),
    );
    this.#excused = [...assessed.values()].flatMap((one) => (one?.isExcused ? one.view : []));
    this.#checkFailures(
      [...assessed.values()].filter((one) => one !== undefined),
      nowMs,
    );
    const isUnmet = ({ service, condition }: RolloutService["dependsOn"][number]): boolean => {
      const first = assessed.get(service);
      if (!first) return assessed.has(service) || (condition === "released" && view.leftOver.length > 0);
      if (this.toleratedFailures.has(service)) return false;
      if (condition === "released") return !hasFreedResources(first.view);
      if (condition === "migrated") return first.isRollingBack || !hasPassedSteps(first.view, first.progress);
      if (condition === "healthy" && first.unhealthy) return true;
      return (
        first.isRollingBack || !isConditionMet(condition as Dependency["condition"], first.view.service, first.progress)
      );
    };
    return services.map(({ key, dependsOn }) => {
      const progress = assessed.get(key)?.progress;
      const unmet = progress ? [] : dependsOn.filter(isUnmet);
      return {
        name: key,
        progress,
        waitsFor: unmet.map(({ service, condition }) => `${service} to ${CONDITION_TEXTS[condition]}`),
      };
    });
  }

  #assess(planned: RolloutService, { services }: StackView): AssessedService | undefined {
    const applied = this.#applied.get(planned.key);
    if (!applied) return undefined;
    const { baseline, wasDownBefore } = applied;
    const view = services.get(baseline.id);
    if (!view) throw removedError(planned.name);
    const version = view.service.meta?.version?.index;
    if (version === undefined || applied.checkedVersion !== version) {
      checkService(planned.name, baseline.spec!, view, BY_ID);
      applied.rollbackWanted &&= !replacesTasks(specDifferences(baseline.spec!, view.service.spec!));
      applied.checkedVersion = version;
    }
    const { rollbackWanted } = applied;
    const { isUndo, detach, origin } = this.#plan;
    const isJudged = baseline !== planned.before && !isUndo && !detach && !origin?.restores;
    const isExcused = isJudged && this.#earlyCrashes.excuses(planned, view);
    const seen = progressOf({ ...view, rollbackWanted });
    const found = isExcused ? { ...seen, converged: false, failure: undefined } : seen;
    // A schema migration has to complete even if the services that depend on it need no write.
    const mustComplete =
      planned.runsOnce && !isJob(view.service.spec) && !isConditionMet("completed", view.service, found);
    // A schema migration often shares the application's definition, and never passes its health check.
    const unhealthy = planned.runsOnce ? undefined : unhealthyTask(view);
    const progress =
      mustComplete || (unhealthy && (planned.spec || wasDownBefore)) ? { ...found, converged: false } : found;
    const isRollingBack = isRolledBack(view.service) && !rollbackWanted;
    return { planned, view, wasDownBefore, progress, isRollingBack, unhealthy, isExcused };
  }

  #checkFailures(assessed: readonly AssessedService[], nowMs: number): void {
    const { services, detach } = this.#plan;
    const waiting = services.filter((one) => !this.has(one));
    const awaited = new Set(waiting.flatMap(({ dependsOn }) => dependsOn.map(({ service }) => service)));
    // A service that was down before must not fail the rollout yet: the remaining writes may repair it.
    const counted = assessed.filter(
      ({ planned, wasDownBefore }) => awaited.has(planned.key) || (!detach && (this.isComplete || !wasDownBefore)),
    );
    const slots = assessed.flatMap(({ progress }) => progress.slots);
    if (slots.some(({ state, reason }) => state === TaskState.PREPARING && reason === "")) this.#health.extend();
    for (const one of counted) {
      const failure =
        one.progress.failure ??
        this.#stops.failure(one.view, nowMs) ??
        this.#checks.failure(one.view, nowMs) ??
        this.#healthFailure(one, waiting, nowMs);
      if (failure !== undefined) this.#fail(one, failure);
      else if (!isJob(one.view.service.spec) && wasStopped(one.view, one.progress))
        this.#fail(
          one,
          `service ${one.planned.name} was stopped because its node is no longer available; its restart condition is none, so the service is not restarted; to start ${one.planned.name}, deploy again`,
        );
      else this.#checkCrashes(one);
    }
    const isWatched = ({ planned }: AssessedService): boolean =>
      !this.toleratedFailures.has(planned.key) || (this.isComplete && !this.#plan.isUndo);
    const loop = this.#crashLoops.find(counted.filter(isWatched));
    if (loop) this.#fail(loop.service, `service ${loop.service.planned.name} failed to start: ${loop.reason}`);
  }

  #checkCrashes(one: AssessedService): void {
    const { planned, view } = one;
    const isWritten = this.#applied.get(planned.key)!.baseline !== planned.before;
    const crash = isWritten && !this.#plan.isUndo && this.#crashes.find(planned, view);
    if (!crash) return;
    const reason = `the new version of service ${planned.name} has crashed`;
    this.#fail(one, reason, { updateCause: { kind: "task-failed", taskId: crash.id } });
  }

  /** An unhealthy service fails the rollout only if a dependent needs it healthy, or all services are written. */
  #healthFailure(
    { planned, progress, unhealthy }: AssessedService,
    waiting: readonly RolloutService[],
    nowMs: number,
  ): string | undefined {
    if (!unhealthy) return undefined;
    const needs = waiting.flatMap(({ dependsOn }) => dependsOn).filter(({ service }) => service === planned.key);
    const isBlocking = this.isComplete ? !progress.converged : needs.some(({ condition }) => condition === "healthy");
    return isBlocking ? this.#health.failure(planned.name, unhealthy, nowMs) : undefined;
  }

  /** Records a failure that the rollout tolerates. @throws RolloutError for any other */
  #fail(
    { planned: { key, name }, view, progress, wasDownBefore }: AssessedService,
    reason: string,
    verdict?: RolloutError["verdict"],
  ): void {
    const { services, isUndo } = this.#plan;
    const dependencies = services.flatMap(({ dependsOn }) => dependsOn).filter(({ service }) => service === key);
    const isOptional = dependencies.length > 0 && dependencies.every((one) => one.isOptional);
    const report = reason === progress.failure && !isJob(view.service.spec) ? endedUpdate(view) : undefined;
    if (!isUndo && (this.isComplete || !isOptional))
      throw new RolloutError(reason, name, taskFailure(view), wasDownBefore, report, verdict);
    if (!this.toleratedFailures.has(key)) this.toleratedFailures.set(key, reason);
  }
}
