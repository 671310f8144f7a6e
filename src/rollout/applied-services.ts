/** Tracks the services that a rollout has written or need not write: their progress, and whether they have failed. */

import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import { isJob } from "../model/service-spec.js";
import { staysUnhealthy } from "../model/verdict/answers.js";
import { isLostAddress } from "../model/verdict/verdict.js";
import { StopWait } from "../operations/convergence/stop-wait.js";
import { currentTasks, type Progress, type ServiceView } from "../operations/convergence/view.js";
import { removedError, specDifferences } from "./changed-services.js";
import { hasFreedResources } from "./handovers.js";
import { replacesTasks } from "./plan/service-change.js";
import { BY_ID } from "./plan/service-fields.js";
import { checkService, isRolledBack } from "./progress/concurrent-changes.js";
import { hasPassedSteps, isConditionMet, progressOf, wasStopped, whyPending } from "./progress/service-progress.js";
import type { StackView } from "./progress/stack-view.js";
import { taskFailure } from "./progress/task-failure.js";
import type { Dependency } from "./stack.js";
import { RolloutError, type RolloutPlan, type RolloutService, type RolloutServiceState } from "./steps.js";
import { type AppliedFacts, type Judged, rolloutError } from "./verdict/judged.js";
import { ReleaseVerdict } from "./verdict/release-verdict.js";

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
  readonly isUnhealthy: boolean;
  readonly isWritten: boolean;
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
  readonly #verdict: ReleaseVerdict;
  readonly #stops = new StopWait();
  /** How many services were applied in the last round; undefined before the first. */
  #lastCount: number | undefined;

  constructor(plan: RolloutPlan, verdict: ReleaseVerdict = new ReleaseVerdict(plan, [])) {
    this.#plan = plan;
    this.#verdict = verdict;
  }

  get isComplete(): boolean {
    return this.#applied.size === this.#plan.services.length;
  }

  has({ key }: RolloutService): boolean {
    return this.#applied.has(key);
  }

  add({ key }: RolloutService, baseline: Service, wasDownBefore = false): void {
    this.#applied.set(key, { baseline, wasDownBefore, rollbackWanted: isRolledBack(baseline) });
  }

  /**
   * Returns the states of all services of the plan, and after them those of further services with a failing route or port.
   * @throws ClientError when a required service has failed
   */
  assess(view: StackView, nowMs: number): readonly RolloutServiceState[] {
    const { services } = this.#plan;
    const assessed = new Map<string, AssessedService | undefined>(
      services.map((one) => [one.key, this.#assess(one, view)]),
    );
    const judged = this.#judge(
      view,
      [...assessed.values()].filter((one) => one !== undefined),
      nowMs,
    );
    const isUnmet = ({ service, condition }: RolloutService["dependsOn"][number]): boolean => {
      const first = assessed.get(service);
      if (!first) return assessed.has(service) || (condition === "released" && view.leftOver.length > 0);
      if (this.toleratedFailures.has(service)) return false;
      if (condition === "released") return !hasFreedResources(first.view);
      if (condition === "migrated") return first.isRollingBack || !hasPassedSteps(first.view, first.progress);
      if (condition === "healthy" && first.isUnhealthy) return true;
      return (
        first.isRollingBack || !isConditionMet(condition as Dependency["condition"], first.view.service, first.progress)
      );
    };
    const planned = services.map(({ key, name, dependsOn }) => {
      const progress = judged.get(name)?.progress ?? assessed.get(key)?.progress;
      const unmet = progress ? [] : dependsOn.filter(isUnmet);
      return {
        name: key,
        progress,
        waitsFor: unmet.map(({ service, condition }) => `${service} to ${CONDITION_TEXTS[condition]}`),
      };
    });
    const names = new Set(services.map(({ name }) => name));
    const others = [...judged].filter(([name, { progress }]) => !names.has(name) && !progress.converged);
    return [...planned, ...others.map(([name, { progress }]) => ({ name, progress, waitsFor: [] }))];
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
    const found = progressOf({ ...view, rollbackWanted });
    // A schema migration has to complete even if the services that depend on it need no write.
    const mustComplete =
      planned.runsOnce && !isJob(view.service.spec) && !isConditionMet("completed", view.service, found);
    // A schema migration often shares the application's definition, and never passes its health check.
    const isUnhealthy = !planned.runsOnce && currentTasks(view).some(staysUnhealthy);
    const progress =
      mustComplete || (isUnhealthy && (planned.spec || wasDownBefore)) ? { ...found, converged: false } : found;
    const isRollingBack = isRolledBack(view.service) && !rollbackWanted;
    const isWritten = baseline !== planned.before;
    return {
      planned,
      view: { ...view, rollbackWanted },
      wasDownBefore,
      progress,
      isRollingBack,
      isUnhealthy,
      isWritten,
    };
  }

  /** Gets the verdicts, and ends the rollout for a failure that it does not tolerate. */
  #judge(view: StackView, assessed: readonly AssessedService[], nowMs: number): ReadonlyMap<string, Judged> {
    const waiting = this.#plan.services.filter((one) => !this.has(one));
    const needs = Map.groupBy(
      waiting.flatMap(({ dependsOn }) => dependsOn),
      ({ service }) => service,
    );
    const applied = new Map(assessed.map((one) => [one.planned.name, this.#factsOf(one, needs.get(one.planned.key))]));
    const unwritten = new Set(waiting.map(({ name }) => name));
    const hasJustWritten = applied.size > (this.#lastCount ?? applied.size);
    this.#lastCount = applied.size;
    const judged = this.#verdict.judge({ view, applied, unwritten, hasJustWritten }, nowMs);
    for (const one of assessed) {
      const { name } = one.planned;
      const error = applied.get(name)!.isCounted && this.#errorOf(one, judged.get(name), assessed, nowMs);
      if (error) this.#fail(one.planned, error);
    }
    // A failing route or port is never tolerated, and may be that of a service which the plan leaves alone.
    for (const one of judged.values())
      if (one.verdict.state === "failed" && isLostAddress(one.verdict.cause))
        throw rolloutError(one, one.verdict, false);
    return judged;
  }

  /** @param needs what the services that wait for their write need of this one */
  #factsOf(one: AssessedService, needs: RolloutService["dependsOn"] = []): AppliedFacts {
    const { planned, view, progress, wasDownBefore, isUnhealthy, isWritten } = one;
    const { detach, isUndo } = this.#plan;
    // A service that was down before must not fail the rollout yet: the remaining writes may repair it.
    const mayFail = needs.length > 0 || (!detach && (this.isComplete || !wasDownBefore));
    const isGivenUp = this.toleratedFailures.has(planned.key) && (isUndo || !this.isComplete);
    // An unhealthy service fails the rollout only if a dependent needs it healthy, or all services are written.
    const isBlocking = this.isComplete ? !progress.converged : needs.some(({ condition }) => condition === "healthy");
    return { view, progress, isWritten, isCounted: mayFail && !isGivenUp, needsHealth: isUnhealthy && isBlocking };
  }

  #errorOf(
    { planned: { name }, view, progress, wasDownBefore }: AssessedService,
    judged: Judged | undefined,
    all: readonly AssessedService[],
    nowMs: number,
  ): RolloutError | undefined {
    if (judged?.verdict.state === "failed" && !isLostAddress(judged.verdict.cause)) {
      const remark = judged.verdict.cause.kind === "crash-loop" ? pendingText(all, name) : "";
      return rolloutError(judged, judged.verdict, wasDownBefore, remark);
    }
    // These failures are those of a node, and say nothing of the version.
    const hasLostNode = !isJob(view.service.spec) && wasStopped(view, progress);
    const lostNodeText = `service ${name} was stopped because its node is no longer available; its restart condition is none, so the service is not restarted; to start ${name}, deploy again`;
    const reason = this.#stops.failure(view, nowMs) ?? (hasLostNode ? lostNodeText : undefined);
    return reason === undefined ? undefined : new RolloutError(reason, name, taskFailure(view), wasDownBefore);
  }

  /** Records a failure that the rollout tolerates. @throws RolloutError for any other */
  #fail({ key }: RolloutService, error: RolloutError): void {
    const { services, isUndo } = this.#plan;
    const dependencies = services.flatMap(({ dependsOn }) => dependsOn).filter(({ service }) => service === key);
    const isOptional = dependencies.length > 0 && dependencies.every((one) => one.isOptional);
    if (!isUndo && (this.isComplete || !isOptional)) throw error;
    this.toleratedFailures.set(key, error.message);
  }
}

/** Names the first other service that is pending, since the failing one may need it. */
function pendingText(services: readonly AssessedService[], failing: string): string {
  for (const { planned, progress } of services) {
    const why = planned.name === failing ? undefined : whyPending(progress);
    if (why !== undefined) return `; the service ${planned.name} does not start either: ${why}`;
  }
  return "";
}
