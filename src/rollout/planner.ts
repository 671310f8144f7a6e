/**
 * Decides the next steps of a deployment, of a rollback to a release, and of the undo of a failed deployment. It makes
 * no call and reads no clock. It can begin at any point, from the plan, the recorded changes and the stack's state.
 */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { StackChange } from "../api/generated/tswarm/v1/deployments.js";
import { needsPortOf } from "../model/ports/port-clashes.js";
import { forced, isJob } from "../model/service-spec.js";
import { changesServices } from "../model/stacks/deployments.js";
import { isStopped } from "../model/stacks/handover-stop.js";
import { isComposeServer } from "../model/stacks/runs-once.js";
import { isPaused, isUnfinished } from "../model/updates/last-converged.js";
import { deadEnd } from "../model/verdict/dead-ends.js";
import { taskFacts } from "../operations/convergence/assess-completed.js";
import type { ServiceView } from "../operations/convergence/view.js";
import { serviceName } from "../operations/objects.js";
import { AppliedServices } from "./applied-services.js";
import { checkUnchanged, hasPlannedSpec, removedError, specDifferences, specToWrite } from "./changed-services.js";
import { Handovers } from "./handovers.js";
import { MigrationWait, migrationWaitText } from "./migration-wait.js";
import { replacesTasks } from "./plan/service-change.js";
import { isRolledBack } from "./progress/concurrent-changes.js";
import { progressOf, wasStopped } from "./progress/service-progress.js";
import { leftOverText, type StackView } from "./progress/stack-view.js";
import { taskFailure } from "./progress/task-failure.js";
import type { RolloutPlan, RolloutRound, RolloutService, RolloutServiceState, RolloutStep } from "./steps.js";
import { type Earlier, ReleaseVerdict } from "./verdict/release-verdict.js";

export class RolloutPlanner {
  /** What the rollout has done, in order. */
  readonly changes: StackChange[];
  readonly verdict: ReleaseVerdict;
  readonly #plan: RolloutPlan;
  readonly #migrations: MigrationWait;
  readonly #applied: AppliedServices;
  readonly #handovers: Handovers;
  /** The services whose dependencies have been met, in the order in which they are to be written. */
  readonly #ready = new Set<RolloutService>();
  /** The specifications that give services another attempt. */
  readonly #retries = new Map<RolloutService, ServiceSpec>();
  /** The services that need no write, and whose budget is still to be overridden. */
  readonly #budgetOverrides = new Set<Service>();
  #phase: "resuming" | "new" | "writing" | "pruning";
  #hasWaited = false;
  #leftOverNote: string | undefined;
  #convergedAtMs: number | undefined;

  /**
   * @param recorded the changes so far, when a new leader resumes the rollout
   * @param isOnLeader false if a client runs the rollout
   */
  constructor(plan: RolloutPlan, recorded?: readonly StackChange[], earlier?: Earlier, isOnLeader = false) {
    this.#plan = plan;
    this.changes = [...(recorded ?? [])];
    this.#phase = recorded ? "resuming" : "new";
    this.verdict = new ReleaseVerdict(plan, this.changes, earlier, isOnLeader);
    this.#applied = new AppliedServices(plan, this.verdict);
    this.#handovers = new Handovers(plan);
    this.#migrations = new MigrationWait(plan);
  }

  /** Plans one round. The rollout is over after the step "clean-up". @throws ClientError when it has failed */
  next(view: StackView, nowMs: number): RolloutRound {
    return this.verdict.around(view, () => this.#next(view, nowMs));
  }

  #next(view: StackView, nowMs: number): RolloutRound {
    const { services, isUndo } = this.#plan;
    const named = new Map([...view.services.values()].map((one) => [serviceName(one.service), one]));
    const unrecorded = this.#phase === "resuming" ? this.#unrecorded(named) : [];
    if (unrecorded.length > 0) return { steps: unrecorded.map((change) => ({ kind: "record", change })) };
    if (this.#phase === "resuming" || this.#phase === "new") {
      const removals = isUndo ? this.#removals(view) : [];
      if (removals.length > 0) return { steps: removals };
      // A new service must wait until the tasks of removed services have freed their ports and volumes.
      const creates = this.changes.length === 0 && services.some(({ before }) => !before);
      if (creates && view.leftOver.length > 0) return this.#awaitLeftOver(view);
      this.#begin(named);
    }
    const writes = changesServices(this.#plan) || this.#retries.size > 0;
    const first = writes && this.verdict.beforeWrites(view);
    if (first) return { steps: [first] };
    return this.#phase === "writing" ? this.#write(view, named, nowMs) : this.#prune(view, nowMs);
  }

  /** Takes note of a step that was carried out. @param written the service as a write has left it */
  did(step: RolloutStep, written?: Service): void {
    this.verdict.did(step);
    if (step.kind === "prepare") this.#handovers.prepared(step.service.name);
    if (step.kind === "override-budget") this.#budgetOverrides.delete(step.present);
    if (step.kind !== "write") return;
    this.#ready.delete(step.service);
    this.#applied.add(step.service, written!);
  }

  /** Finds the writes that a former leader has made and not recorded, so that none is repeated or escapes an undo. */
  #unrecorded(named: ReadonlyMap<string, ServiceView>): readonly StackChange[] {
    const { services, handovers, origin } = this.#plan;
    const recorded = new Set(this.changes.map(({ id }) => id));
    const found = (name: string, action: string, isDone: (present: Service) => boolean): StackChange[] => {
      const present = named.get(name)?.service;
      return present && !recorded.has(present.id) && isDone(present)
        ? [{ kind: "service", id: present.id, name, action }]
        : [];
    };
    return [
      ...handovers.flatMap(({ predecessor }) =>
        found(serviceName(predecessor!), "stopped", ({ spec }) => isStopped(spec) && !isStopped(predecessor!.spec)),
      ),
      ...services.flatMap((one) =>
        found(one.name, one.before ? "updated" : "created", (present) =>
          hasPlannedSpec(one, present, !!origin?.restores),
        ),
      ),
    ];
  }

  #begin(named: ReadonlyMap<string, ServiceView>): void {
    const { services, retries, inherited, ignoresBudget, origin } = this.#plan;
    const written = new Set(this.changes.map(({ id }) => id));
    for (const planned of services) {
      const { name, before, spec } = planned;
      const view = named.get(name);
      if (view && written.has(view.service.id)) {
        this.#applied.add(planned, origin?.restores ? view.service : asWrittenBefore(planned, view.service));
      } else if (spec && !view) {
        if (this.changes.some((one) => one.kind === "service" && one.name === name)) throw removedError(name);
        continue;
      } else {
        const retry = retries && view && retrySpec(view, planned);
        if (retry) {
          this.#retries.set(planned, spec ? withRetry(spec, retry) : retry);
          continue;
        }
        if (spec) continue;
        const runs = view && progressOf({ ...view, rollbackWanted: true }).converged;
        this.#applied.add(planned, before!, !runs && !inherited.some((one) => one.name === name));
      }
      if (ignoresBudget && view) this.#budgetOverrides.add(view.service);
    }
    this.#phase = this.changes.some(({ action }) => action === "removed") && !this.#plan.isUndo ? "pruning" : "writing";
  }

  #write(view: StackView, named: ReadonlyMap<string, ServiceView>, nowMs: number): RolloutRound {
    const { stack, services, handovers, detach, isUndo } = this.#plan;
    if (this.#budgetOverrides.size > 0)
      return { steps: [...this.#budgetOverrides].map((present) => ({ kind: "override-budget", present })) };
    const isDetached = detach && this.#applied.isComplete;
    const states = isDetached ? [] : this.#applied.assess(view, nowMs);
    const { check, dueMs: verdictDueMs } = this.verdict.pending(view, nowMs);
    const notes: string[] = [];
    for (const [at, { progress, waitsFor }] of states.entries()) {
      if (progress || waitsFor.length > 0) continue;
      const { name } = services[at]!;
      if (this.#migrations.holds(name, named.get(name), nowMs)) notes.push(migrationWaitText(named.get(name)!));
      else this.#ready.add(services[at]!);
    }
    const isReady = (name: string): boolean => [...this.#ready].some((one) => one.name === name);
    const isNextOrApplied = (name: string): boolean =>
      isReady(name) || services.some((one) => one.name === name && this.#applied.has(one));
    const handover = handovers.find(
      ({ predecessor, successors }) =>
        isStopped(view.services.get(predecessor!.id)?.service.spec) && successors.some(({ name }) => isReady(name)),
    );
    const shown = {
      states: isDetached ? undefined : states,
      notes,
      warnings: [...this.#applied.toleratedFailures.values()],
      handover: handover && serviceName(handover.predecessor!),
    };
    const publishing = services.flatMap(({ name, spec }) => {
      const present = named.get(name)?.service;
      return spec && present?.endpoint?.ports.length && isNextOrApplied(name) ? present : [];
    });
    // The writes are checked first, so that no old service is stopped for a write that would be refused.
    const steps = [...this.#ready].flatMap((service): RolloutStep | [] => {
      const present = named.get(service.name)?.service;
      const spec = specToWrite(service, this.#retries.get(service) ?? service.spec!, present);
      // A port that moves within the stack is free once its former service is written, and the allocator has followed.
      const awaitsPort = publishing.some((other) => other !== present && needsPortOf(spec, other));
      return awaitsPort ? [] : { kind: "write", service, present: service.before && present, spec };
    });
    const ofHandovers = this.#handovers.next(view, isNextOrApplied, this.changes, nowMs);
    if (ofHandovers) return { ...shown, ...ofHandovers };
    const dueMs = isDetached ? 0 : this.#verifyLeftMs(states, nowMs);
    if (dueMs > 0) {
      const timeoutText = (time: string): string =>
        isUndo
          ? `the restored services have not started within ${time}`
          : `the stack ${stack} has not converged within ${time}; ${pendingText(stack, states)}`;
      return {
        ...shown,
        steps: check ? [check] : steps,
        dueMs: Math.min(dueMs, verdictDueMs),
        timeoutText,
      };
    }
    const lastCheck = this.verdict.beforeSuccess(view);
    if (lastCheck) return { ...shown, steps: [lastCheck] };
    const stuck = services.flatMap(({ key, name }) => {
      const { service } = (isUndo && this.#applied.toleratedFailures.has(key) && named.get(name)) || {};
      if (!service || !isUnfinished(service)) return [];
      return `the rollback of service ${name} ${isPaused(service) ? "is paused" : "has not finished"}`;
    });
    // Tasks of the failed version may still run, and need what the clean-up would remove.
    if (stuck.length > 0)
      return { ...shown, steps: [], failure: `${stuck.join("; ")}; to see what is wrong, run "tsctl why ${stack}"` };
    this.#phase = "pruning";
    const warnings = [...states.flatMap(({ progress }) => progress?.warning ?? []), ...this.verdict.warnings(view)];
    return { ...shown, ...this.#prune(view, nowMs), notes: warnings };
  }

  /** Returns how long the services still have to stay converged; Infinity while they have not converged. */
  #verifyLeftMs(states: readonly RolloutServiceState[], nowMs: number): number {
    const { services, prepared, inherited, verifyMs, isUndo } = this.#plan;
    // An undo need not wait for a service that has failed, or that competed with another for a port before.
    const isNotAwaited = ({ key, target }: RolloutService): boolean =>
      !!isUndo && (this.#applied.toleratedFailures.has(key) || target!.successors.some(({ isNew }) => !isNew));
    const isDone = states.every(({ progress }, at) => progress && (progress.converged || isNotAwaited(services[at]!)));
    // A task may fail and be replaced between two rounds.
    if (!isDone || this.verdict.hasNewCrash) this.#convergedAtMs = undefined;
    this.#hasWaited ||= !isDone;
    if (!isDone) return Number.POSITIVE_INFINITY;
    this.#convergedAtMs ??= nowMs;
    const needsVerifying = this.#hasWaited || this.changes.length + prepared.length + inherited.length > 0;
    return needsVerifying ? this.#convergedAtMs + verifyMs - nowMs : 0;
  }

  #prune(view: StackView, nowMs: number): RolloutRound {
    const { removals, detach } = this.#plan;
    const steps = this.#removals(view);
    if (steps.length > 0) return { steps };
    if (removals.length > 0 && !detach && view.leftOver.length > 0) return this.#awaitLeftOver(view);
    return (removals.length > 0 && this.verdict.afterRemovals(view, nowMs)) || { steps: [{ kind: "clean-up" }] };
  }

  #removals({ services }: StackView): readonly RolloutStep[] {
    return this.#plan.removals.flatMap((before): RolloutStep[] => {
      const present = services.get(before.id)?.service;
      if (!present) return [];
      checkUnchanged(before, present);
      return [{ kind: "remove", present }];
    });
  }

  #awaitLeftOver({ leftOver }: StackView): RolloutRound {
    const tasks = leftOverText(this.#plan.stack, leftOver.length);
    this.#leftOverNote ??= `waiting for ${tasks} to stop`;
    return { steps: [], notes: [this.#leftOverNote], timeoutText: (time) => `${tasks} did not stop within ${time}` };
  }
}

/** Returns a service as a former leader has written it, so that a rollback since then counts as a failure. */
function asWrittenBefore({ before, spec }: RolloutService, present: Service): Service {
  const isEarlier =
    before &&
    isRolledBack(before) &&
    (!spec || isDeepStrictEqual(before.updateStatus?.startedAt, present.updateStatus?.startedAt));
  return { ...present, spec: spec ?? before!.spec, updateStatus: isEarlier ? before.updateStatus : undefined };
}

/** Returns the specification that retries a service whose update is paused or whose tasks are not restarted. */
export function retrySpec(view: ServiceView, { runsOnce }: RolloutService): ServiceSpec | undefined {
  const { service, tasks, upToDate } = view;
  const { spec } = service;
  if (!spec?.task) return undefined;
  const progress = progressOf({ ...view, rollbackWanted: true });
  const failure = deadEnd(service, taskFacts({ ...view, rollbackWanted: true }, progress));
  if (failure !== undefined && isPaused(service)) return spec;
  const own = tasks.filter(({ id }) => upToDate.has(id));
  const hasFailed = failure !== undefined && taskFailure({ tasks: own }) !== undefined;
  const hasExited = Boolean(progress.completed) && isComposeServer(spec) && !isJob(spec) && !runsOnce;
  return hasFailed || hasExited || wasStopped(view, progress) ? forced(spec) : undefined;
}

/** Adds the retry to a change that replaces no task by itself, such as a new label. */
function withRetry(spec: ServiceSpec, retry: ServiceSpec): ServiceSpec {
  if (!spec.task || replacesTasks(specDifferences(retry, spec))) return spec;
  return { ...spec, task: { ...spec.task, forceUpdate: Math.max(spec.task.forceUpdate, retry.task!.forceUpdate) } };
}

/** Describes which services have not converged, and why. */
function pendingText(stack: string, states: readonly RolloutServiceState[]): string {
  return states
    .filter(({ progress }) => !progress?.converged)
    .map(({ name, progress, waitsFor }) => {
      if (!progress) return `the service ${stack}_${name} waits for ${waitsFor.join(" and ")}`;
      const reason = progress.slots.find((slot) => slot.reason !== "")?.reason;
      const done = progress.running + (progress.completed ?? 0);
      return `the service ${stack}_${name} has ${done} of ${progress.wanted ?? "?"} tasks${reason ? `: ${reason}` : ""}`;
    })
    .join("; ");
}
