/** Creates and updates the services of a stack, each as soon as those that it depends on are ready, and waits until all have converged. */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { overrideBudget } from "../../client/budgets.js";
import { changeService } from "../../client/change-service.js";
import type { Connection } from "../../client/connection.js";
import { StopWatch } from "../../client/convergence/unstopped.js";
import type { Progress, ServiceView } from "../../client/convergence/view.js";
import { ClientError } from "../../client/failure.js";
import { writeNewService } from "../../client/image/service-writes.js";
import { withFailover } from "../../client/patient-connection.js";
import { type PollOptions, pollOrFail } from "../../client/poll.js";
import type { Dependency, StackService } from "../stack.js";
import { checkService, checkSpec } from "./concurrent-changes.js";
import { CrashLoops } from "./crash-loops.js";
import type { ServicePlan } from "./plan.js";
import { type References, withIds } from "./references.js";
import { withSubject } from "./refusal.js";
import { mergedSpec } from "./service-change.js";
import type { Naming } from "./service-fields.js";
import { isConditionMet, progressOf } from "./service-progress.js";
import { readStackView, type StackView } from "./stack-view.js";
import { type TaskFailure, taskFailure } from "./task-failure.js";

/** The progress of one service in a rollout. */
export interface ServiceState {
  readonly name: string;
  /** The progress; undefined while the service waits for others. */
  readonly progress: Progress | undefined;
  /** The services that it waits for: `db to be healthy`. */
  readonly waitsFor: readonly string[];
}

export interface RolloutOptions extends PollOptions {
  /** Whether to return as soon as the last service was created or updated. */
  readonly detach: boolean;
  /** Whether services start without those that they depend on. */
  readonly ignoreOrder: boolean;
  /** Whether the updates may stop more members than their budgets allow. */
  readonly ignoresBudget?: boolean;
  /** The time for which all services must stay converged. */
  readonly verifyMs: number;
  /** Writes a service by a rollback, in place of its specification in the plan. @returns its id */
  restore?(service: ServicePlan): Promise<string>;
  /** Is awaited in each round, with the services that are about to be written. */
  makeWay?(next: readonly ServicePlan[]): Promise<void>;
  /** Reports that a service was created or changed. */
  changed(service: { readonly id: string; readonly name: string }, action: "created" | "updated"): void;
  /** Reports how far all services are. */
  progress(states: readonly ServiceState[]): void;
  warn(text: string): void;
  /** Says what is being waited for. */
  tell(text: string): void;
}

/** Reports that a service failed to start, and why. */
export class RolloutError extends ClientError {
  override readonly name = "RolloutError";
  constructor(
    message: string,
    /** The name of the service. */
    readonly service: string,
    /** The task that shows the reason; undefined when none has begun. */
    readonly task: TaskFailure | undefined,
    /** Whether the service is unchanged, and did not run before the deployment either. */
    readonly isOld: boolean,
  ) {
    super(message);
  }
}

/** A service whose specification has been applied, with its progress. */
interface AssessedService {
  readonly plan: ServicePlan;
  readonly view: ServiceView;
  readonly progress: Progress;
}

export class Rollout {
  readonly #connection: Connection;
  readonly #stack: string;
  readonly #plans: readonly ServicePlan[];
  readonly #references: References;
  readonly #naming: Naming;
  readonly #options: RolloutOptions;
  /** The ids of the services whose specifications have been applied, by their names in the file. */
  readonly #applied = new Map<string, string>();
  /** The services as this deployment has left them, by their names in the file. */
  readonly #appliedSpecs = new Map<string, ServiceSpec>();
  /** The unchanged services that did not run when the deployment began, by their names in the file. */
  readonly #failedBefore = new Set<string>();
  /** The services that failed and are only optional dependencies; by their names in the file. */
  readonly #givenUp = new Set<string>();
  /** The versions in which services were last compared with those specifications, which is the costly part of a poll; by their ids. */
  readonly #checkedVersions = new Map<string, number | undefined>();
  readonly #crashLoops = new CrashLoops();
  readonly #stops = new StopWatch();
  #hasBegun = false;
  #convergedAtMs: number | undefined;

  constructor(
    connection: Connection,
    { stack, services }: { readonly stack: string; readonly services: readonly ServicePlan[] },
    objects: { readonly references: References; readonly naming: Naming },
    options: RolloutOptions,
  ) {
    this.#connection = connection;
    this.#stack = stack;
    this.#plans = services;
    this.#references = objects.references;
    this.#naming = objects.naming;
    this.#options = options;
  }

  /**
   * Applies the services in dependency order and, unless detached, waits until they converge.
   * @throws RolloutError when a service fails; ClientError when a change is rejected, or when it takes too long
   */
  async run(): Promise<void> {
    for (const { action, live, wanted } of this.#plans) {
      if (action !== "keep" || !live) continue;
      this.#applied.set(wanted.name, live.id);
      if (live.spec) this.#appliedSpecs.set(wanted.name, live.spec);
      await this.#overrideBudget(live.id);
    }
    let states: readonly ServiceState[] = [];
    let isNew = false;
    await pollOrFail(
      this.#options,
      async () => {
        const view = await readStackView(withFailover(this.#connection, this.#options), this.#stack);
        const assessed = this.#assess(view);
        this.#checkFailures(assessed);
        states = this.#statesOf(assessed);
        if (!this.#options.detach || !this.#isApplied) this.#options.progress(states);
        isNew = await this.#applyNext(states);
        if (this.#options.detach && this.#isApplied) return true;
        // What was just changed is only visible in the next poll.
        return !isNew && this.#isApplied && this.#haveConverged(states) ? true : undefined;
      },
      (time) => `the stack ${this.#stack} has not converged within ${time}: ${pendingText(states)}`,
      // The time that writes took says nothing about the cost of a poll.
      () => (isNew ? 0 : this.#verifyLeftMs()),
    );
    for (const { progress } of states)
      if (progress?.converged && progress.warning) this.#options.tell(progress.warning);
  }

  /** Whether every service was created or updated, or needed no change. */
  get #isApplied(): boolean {
    return this.#applied.size === this.#plans.length;
  }

  /** Assesses the services whose specifications have been applied, by their names in the file. */
  #assess(view: StackView): ReadonlyMap<string, AssessedService> {
    const assessed = new Map<string, AssessedService>();
    for (const plan of this.#plans) {
      const id = this.#applied.get(plan.wanted.name);
      if (id === undefined) continue;
      const service = view.services.get(id);
      if (!service) throw new ClientError(`the service ${plan.name} was removed while waiting for it`);
      const applied = this.#appliedSpecs.get(plan.wanted.name);
      const version = service.service.meta?.version?.index;
      if (applied && (version === undefined || this.#checkedVersions.get(id) !== version)) {
        checkService(plan.name, applied, service, this.#naming);
        this.#checkedVersions.set(id, version);
      }
      // An earlier update that was rolled back is what the file asks for, when nothing had to be changed.
      const rollbackWanted = plan.action === "keep" || this.#options.restore !== undefined;
      const progress = progressOf({ ...service, rollbackWanted });
      assessed.set(plan.wanted.name, { plan, view: service, progress });
    }
    if (!this.#hasBegun) {
      for (const [name, { progress }] of assessed) if (!progress.converged) this.#failedBefore.add(name);
    }
    this.#hasBegun = true;
    return assessed;
  }

  /** Checks the services for permanent failures and crash loops. @throws RolloutError when a service that matters fails to start */
  #checkFailures(assessed: ReadonlyMap<string, AssessedService>): void {
    const awaited = this.#awaited();
    // What did not run before must not keep others from being changed, perhaps to its benefit.
    const counted = [...assessed.values()].filter(
      ({ plan }) =>
        awaited.has(plan.wanted.name) ||
        (!this.#options.detach && (this.#isApplied || !this.#failedBefore.has(plan.wanted.name))),
    );
    for (const one of counted) {
      const failure = one.progress.failure ?? this.#stops.failure(one.view, this.#options.now());
      if (failure !== undefined) this.#giveUp(one, failure);
    }
    const loop = this.#crashLoops.find(counted.filter(({ plan }) => !this.#givenUp.has(plan.wanted.name)));
    if (loop) this.#giveUp(loop.service, `service ${loop.service.plan.name} failed to start: ${loop.reason}`);
  }

  /**
   * Handles a failed service: warns if it is only an optional dependency, and otherwise fails the rollout.
   * @throws RolloutError unless others are still to be started, and all of them can do without the service
   */
  #giveUp({ plan, view }: AssessedService, reason: string): void {
    const { name } = plan.wanted;
    const dependencies = this.#plans
      .flatMap(({ wanted }) => wanted.dependsOn)
      .filter(({ service }) => service === name);
    const isOptional = dependencies.length > 0 && dependencies.every((one) => one.isOptional);
    if (this.#isApplied || !isOptional) {
      throw new RolloutError(reason, plan.name, taskFailure(view), this.#failedBefore.has(name));
    }
    if (!this.#givenUp.has(name)) this.#options.warn(reason);
    this.#givenUp.add(name);
  }

  #statesOf(assessed: ReadonlyMap<string, AssessedService>): readonly ServiceState[] {
    return this.#plans.map(({ wanted }) => ({
      name: wanted.name,
      progress: assessed.get(wanted.name)?.progress,
      waitsFor: this.#applied.has(wanted.name) ? [] : this.#unmetDependencies(wanted, assessed),
    }));
  }

  #unmetDependencies({ dependsOn }: StackService, assessed: ReadonlyMap<string, AssessedService>): readonly string[] {
    if (this.#options.ignoreOrder) return [];
    const isUnmet = ({ service, condition }: Dependency) => {
      const first = assessed.get(service);
      if (!first) return this.#plans.some(({ wanted }) => wanted.name === service);
      const { view, progress } = first;
      return !this.#givenUp.has(service) && !isConditionMet(condition, view.service, progress);
    };
    return dependsOn.filter(isUnmet).map(({ service, condition }) => `${service} to ${GOALS[condition]}`);
  }

  /** Creates and updates the services that wait for nothing. @returns whether there were any */
  async #applyNext(states: readonly ServiceState[]): Promise<boolean> {
    const next = this.#plans.filter(
      ({ wanted }, at) => !this.#applied.has(wanted.name) && states[at]!.waitsFor.length === 0,
    );
    await this.#options.makeWay?.(next);
    for (const plan of next) {
      this.#applied.set(plan.wanted.name, await withSubject(`service ${plan.name}`, this.#apply(plan)));
    }
    return next.length > 0;
  }

  async #apply(plan: ServicePlan): Promise<string> {
    const { wanted, name, live, images: ofImages } = plan;
    if (this.#options.restore) {
      const id = await this.#options.restore(plan);
      this.#options.changed({ id, name }, live ? "updated" : "created");
      await this.#overrideBudget(id);
      return id;
    }
    // The leader has checked who has each route when the deployment is over.
    const images = { ...ofImages, takesOverRoutes: true };
    const spec = withIds(wanted.spec, this.#references);
    if (live === undefined) return this.#create(wanted.name, name, spec, images);
    const change = (present: ServiceSpec) => {
      if (live.spec) checkSpec(name, live.spec, present, this.#naming);
      const merged = mergedSpec(present, spec, this.#naming, !wanted.hasReplicas);
      this.#appliedSpecs.set(wanted.name, merged);
      return merged;
    };
    await changeService(this.#connection, live, change, images);
    this.#options.changed({ id: live.id, name }, "updated");
    await this.#overrideBudget(live.id);
    return live.id;
  }

  async #overrideBudget(serviceId: string): Promise<void> {
    if (this.#options.ignoresBudget) await overrideBudget(this.#connection, { $case: "serviceId", value: serviceId });
  }

  async #create(key: string, name: string, spec: ServiceSpec, images: ServicePlan["images"]): Promise<string> {
    const { service } = await writeNewService(this.#connection, spec, images);
    if (!service) throw new ClientError(`the manager accepted the service ${name} but returned no ID`);
    this.#appliedSpecs.set(key, service.spec ?? spec);
    this.#options.changed({ id: service.id, name }, "created");
    return service.id;
  }

  #haveConverged(states: readonly ServiceState[]): boolean {
    const isDone = states.every(({ progress }) => progress?.converged === true);
    // A task may fail and be replaced between two polls.
    if (!isDone || this.#crashLoops.hasNewFailure) this.#convergedAtMs = undefined;
    if (isDone) this.#convergedAtMs ??= this.#options.now();
    return this.#verifyLeftMs() <= 0;
  }

  /** Returns how long the services still have to stay converged; Infinity while they have not converged. */
  #verifyLeftMs(): number {
    const { now, verifyMs } = this.#options;
    return this.#convergedAtMs === undefined ? Number.POSITIVE_INFINITY : this.#convergedAtMs + verifyMs - now();
  }

  /** Returns the names of the services on which those depend that have not been applied yet. */
  #awaited(): ReadonlySet<string> {
    const waiting = this.#plans.filter(({ wanted }) => !this.#applied.has(wanted.name));
    return new Set(waiting.flatMap(({ wanted }) => wanted.dependsOn.map(({ service }) => service)));
  }
}

const GOALS: Readonly<Record<Dependency["condition"], string>> = {
  started: "start",
  healthy: "be healthy",
  completed: "complete",
};

/** Describes which services have not converged, and why. */
function pendingText(states: readonly ServiceState[]): string {
  return states
    .filter(({ progress }) => !progress?.converged)
    .map(({ name, progress, waitsFor }) => {
      if (!progress) return `${name} waits for ${waitsFor.join(" and ")}`;
      const reason = progress.slots.find((slot) => slot.reason !== "")?.reason;
      const done = progress.running + (progress.completed ?? 0);
      return `${name} has ${done} of ${progress.wanted ?? "?"} tasks${reason ? `: ${reason}` : ""}`;
    })
    .join("; ");
}
