/** Runs a rollout in rounds: reads the stack, asks the planner, and makes the calls. The leader and tsctl share it. */

import { ControlService } from "../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { Baseline, StackChange } from "../api/generated/tswarm/v1/deployments.js";
import { ReleasesService } from "../api/generated/tswarm/v1/releases.js";
import { ResolveImages, WhenHeld, Writer } from "../api/generated/tswarm/v1/service_images.js";
import type { Verdicts } from "../api/generated/tswarm/v1/verdicts.js";
import { abortable } from "../async/timeout.js";
import { stoppedSpec } from "../model/stacks/handover-stop.js";
import type { UpdateCause } from "../model/status/update-report.js";
import { isPaused } from "../model/updates/last-converged.js";
import { type Connection, unlessStatus } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { asOwnClient, type ImageOptions, writeNewService, writeService } from "../operations/image/service-writes.js";
import { checkTasks } from "../operations/ingress/task-checks.js";
import { serviceName } from "../operations/objects.js";
import { withFailover } from "../operations/patient-connection.js";
import { isVersionConflict } from "../operations/retry-on-conflict.js";
import { Status } from "../operations/rpc-status.js";
import { overrideBudget } from "../operations/services/budgets.js";
import { removalWarnings } from "../operations/warnings/route-warnings.js";
import { isRestart } from "./changed-services.js";
import { withSubject } from "./checks/refusal.js";
import { remove, withoutUsed } from "./clean-up.js";
import { endingNote } from "./handovers.js";
import type { StackObject } from "./plan/plan.js";
import { RolloutPlanner } from "./planner.js";
import { prepareNewService } from "./prepare-new-service.js";
import { readStackView } from "./progress/stack-view.js";
import type { RolloutPlan, RolloutServiceState, RolloutStep, WriteStep } from "./steps.js";
import type { Earlier } from "./verdict/release-verdict.js";

/** Gives a rollout its clock, and receives what it reports. */
export interface RolloutReporter {
  now(): number;
  /** Reports each change once it is made. */
  did(change: StackChange): void | Promise<void>;
  progress(states: readonly RolloutServiceState[]): void;
  warn(text: string): void;
  tell(text: string): void;
  /** Gets the baseline in a round of its own, so that it can be stored before the first write. */
  noted?(baseline: Baseline): void;
  /** Pauses an update, or rolls it back, as its failure action says. Only the leader can. */
  failUpdate?(serviceId: string, cause: UpdateCause): Promise<void>;
}

export interface RoundResult {
  readonly isOver?: boolean;
  /** The longest pause before the next round; 0 after a change. */
  readonly dueMs: number;
  /** The name of an old service that is stopped and not yet replaced. The rollout must not end in this state. */
  readonly handover?: string | undefined;
}

/** The limit on version conflicts in a row, so that constant contention ends in an error. */
const MAX_CONFLICTS = 10;

export class StackRollout {
  readonly #connection: Connection;
  readonly #plan: RolloutPlan;
  readonly #reporter: RolloutReporter;
  readonly #planner: RolloutPlanner;
  readonly #shown = new Set<string>();
  #sinceMs: number;
  #conflicts = 0;

  /** See {@link RolloutPlanner} for the last two parameters. */
  constructor(
    connection: Connection,
    plan: RolloutPlan,
    reporter: RolloutReporter,
    recorded?: readonly StackChange[],
    earlier?: Earlier,
  ) {
    this.#connection = connection;
    this.#plan = plan;
    this.#reporter = reporter;
    this.#planner = new RolloutPlanner(plan, recorded, earlier, reporter.failUpdate !== undefined);
    this.#sinceMs = reporter.now();
  }

  /** The judge's last verdicts; undefined before the first. */
  get verdicts(): Verdicts | undefined {
    return this.#planner.verdict.stored;
  }

  /**
   * Runs one round.
   * @param signal ends it between two changes, after which the rollout can go on
   * @param onlyHandovers whether only a begun handover may go on, because of a newer deployment or a cancellation
   * @throws ClientError when the rollout has failed; the signal's reason
   */
  async advance(signal: AbortSignal, onlyHandovers = false): Promise<RoundResult> {
    const { stack, timeoutMs } = this.#plan;
    const { now } = this.#reporter;
    const view = await readStackView(withFailover(this.#connection, { now, signal, waitTimeoutMs: timeoutMs }), stack);
    const round = this.#planner.next(view, now());
    const { steps, handover, dueMs = Number.POSITIVE_INFINITY } = round;
    for (const text of round.warnings ?? []) this.#once("warn", text);
    if (round.states) this.#reporter.progress(round.states);
    for (const text of round.notes ?? []) this.#once("tell", text);
    if (round.failure) throw new ClientError(round.failure);
    if (steps.length === 0) {
      const leftMs = this.#sinceMs + (timeoutMs ?? Number.POSITIVE_INFINITY) - now();
      if (leftMs <= 0) throw new ClientError(round.timeoutText!(limitText(this.#plan)));
      return { dueMs: Math.min(dueMs, leftMs), handover };
    }
    if (onlyHandovers && !handover && steps[0]!.kind !== "record") return { dueMs };
    const isOfHandover = (step: RolloutStep): boolean =>
      step.kind !== "write" ||
      this.#plan.handovers.some(({ successors }) => successors.some(({ name }) => name === step.service.name));
    for (const step of onlyHandovers ? steps.filter(isOfHandover) : steps) {
      signal.throwIfAborted();
      try {
        await this.#apply(step, signal);
      } catch (error) {
        if (!isVersionConflict(error) || ++this.#conflicts === MAX_CONFLICTS) throw error;
        return { dueMs: 0, handover };
      }
      this.#conflicts = 0;
    }
    return { isOver: steps[0]!.kind === "clean-up", dueMs: 0, handover };
  }

  async #apply(step: RolloutStep, signal: AbortSignal): Promise<void> {
    const connection = this.#connection;
    switch (step.kind) {
      case "record":
        return this.#record(step.change);
      case "check":
        return this.#planner.verdict.received(await abortable(checkTasks(connection, step.tasks, step.waitMs), signal));
      case "note-baseline":
        this.#reporter.noted?.(step.baseline);
        return this.#planner.did(step);
      case "fail-update":
        await this.#reporter.failUpdate?.(step.present.id, step.cause);
        return this.#planner.did(step);
      case "prepare":
        await prepareNewService(connection, this.#plan, step, signal, (text) => this.#reporter.tell(text));
        return this.#planner.did(step);
      case "override-budget":
        await overrideBudget(connection, { $case: "serviceId", value: step.present.id });
        return this.#planner.did(step);
      case "write": {
        const { name } = step.service;
        const written = await withSubject(`service ${name}`, this.write(step));
        if (!written)
          throw new ClientError(
            `the manager accepted the service ${name} but returned no ID; the deployment cannot continue without the ID; this is a bug, please report it`,
          );
        this.#planner.did(step, { ...written, spec: written.spec ?? step.spec });
        await this.#record({ kind: "service", id: written.id, name, action: step.present ? "updated" : "created" });
        if (this.#plan.ignoresBudget) await this.#apply({ kind: "override-budget", present: written }, signal);
        return;
      }
      case "stop": {
        const { id, meta, spec } = step.present;
        const name = serviceName(step.present);
        const change = { serviceId: id, serviceVersion: meta?.version, spec: stoppedSpec(spec!) };
        const options = { resolve: ResolveImages.NEVER, takesOverRoutes: true };
        await withSubject(`service ${name}`, writeService(connection, change, options));
        await this.#record({ kind: "service", id, name, action: "stopped" });
        return this.#once("tell", endingNote(name));
      }
      case "remove":
        // A deployment's plan warns when a removal opens access. An undo has shown no plan, so it warns here.
        for (const text of this.#plan.isUndo ? await removalWarnings(connection, [step.present]) : [])
          this.#once("warn", text);
        await this.#remove({ kind: "service", id: step.present.id, name: serviceName(step.present) });
        // The wait for its tasks has a time limit of its own.
        this.#sinceMs = this.#reporter.now();
        return;
      case "clean-up":
        // A limited certificate may not remove old secrets and configs. A later deployment removes them.
        await (this.#plan.prunes ? this.#cleanUp() : unlessStatus(Status.PERMISSION_DENIED, this.#cleanUp()));
    }
  }

  protected async write({ service, present, spec }: WriteStep): Promise<Service | undefined> {
    const connection = this.#connection;
    const { stack, origin, endsHolds, isUndo } = this.#plan;
    const serviceVersion = present?.meta?.version;
    if (origin?.restores && service.spec) {
      // Only the leader has the digests of a release.
      const request = { stack, number: origin.restores, name: service.name, serviceVersion };
      const { serviceId } = await connection.call(ReleasesService.restoreService, request);
      return (await connection.call(ControlService.getService, { serviceId, insertDefaults: false })).service;
    }
    // Routes may be taken from other services: the leader has checked the state at the end of the deployment.
    const options: ImageOptions = {
      ...(service.target ? { writer: Writer.OWN_CLIENT } : asOwnClient(present?.spec, spec)),
      resolve: service.resolve,
      restoredSpecVersion: service.target?.specVersion,
      takesOverRoutes: true,
      ...(present && isRestart(service, spec, present) && { isRestart: true }),
      ...(endsHolds && !isUndo && { whenHeld: WhenHeld.END_HOLD }),
    };
    if (!present) return (await writeNewService(connection, spec, options)).service;
    const update = async ({ id, meta }: Service): Promise<Service | undefined> =>
      (await writeService(connection, { serviceId: id, serviceVersion: meta?.version, spec }, options)).service;
    const written = await update(present);
    // A write that changes only the replicas leaves the update paused. Writing it once more resumes it.
    return written && isPaused(present) && isPaused(written) ? update(written) : written;
  }

  async #cleanUp(): Promise<void> {
    const { stack, isUndo } = this.#plan;
    const obsolete = this.#plan.obsolete as readonly StackObject[];
    for (const object of isUndo ? obsolete : await withoutUsed(this.#connection, stack, obsolete))
      await this.#remove(object);
  }

  async #remove(object: StackObject): Promise<void> {
    if (await remove(this.#connection, object)) await this.#record({ ...object, action: "removed" });
  }

  async #record(change: StackChange): Promise<void> {
    this.#planner.changes.push(change);
    await this.#reporter.did(change);
  }

  #once(kind: "warn" | "tell", text: string): void {
    if (!this.#shown.has(text)) this.#reporter[kind](text);
    this.#shown.add(text);
  }
}

function limitText({ timeoutMs = 0, addedMs }: RolloutPlan): string {
  const limit = `${timeoutMs / 1000} s`;
  if (!addedMs) return limit;
  return `${limit} (${(timeoutMs - addedMs) / 1000} s of --timeout, plus ${addedMs / 1000} s for watching new tasks)`;
}
