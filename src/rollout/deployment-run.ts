/** Runs one deployment to its outcome: its rollout, and after a failure or a cancellation the undo. */
import { isDeepStrictEqual } from "node:util";
import {
  type Deployment,
  DeploymentFailure,
  type DeploymentPlan,
  Deployment_State as State,
} from "../api/generated/tswarm/v1/deployments.js";
import { isHandingOver, isPruning, undoesFailure, wouldUndo } from "../model/stacks/deployments.js";
import type { Connection } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { listNetworks, serviceName } from "../operations/objects.js";
import { removalWarnings } from "../operations/warnings/route-warnings.js";
import { ConcurrentChangeError } from "./progress/concurrent-changes.js";
import { readStackView } from "./progress/stack-view.js";
import { type RolloutReporter, type RoundResult, StackRollout } from "./rollout.js";
import { RolloutError } from "./steps.js";
import { undoObstacle } from "./undo-limits.js";
import { planUndo } from "./undo-plan.js";

/** A message may name each service of a stack, and has to fit into a record. */
const MAX_MESSAGE_LENGTH = 20_000;

export class DeploymentRun {
  /** The present state. Each change makes a new object, so callers can compare by identity. */
  deployment: Deployment;
  readonly plan: DeploymentPlan;
  readonly #connection: Connection;
  readonly #reporter: RolloutReporter;
  readonly #forward: StackRollout;
  #undo: StackRollout | undefined;

  /** @param isResumed whether a former leader has begun the deployment */
  constructor(
    connection: Connection,
    plan: DeploymentPlan,
    deployment: Deployment,
    reporter: RolloutReporter,
    isResumed = false,
  ) {
    this.deployment = deployment;
    this.plan = plan;
    this.#connection = connection;
    this.#reporter = reporter;
    const did: RolloutReporter["did"] = (change) => {
      this.#update({ changes: [...this.deployment.changes, change] });
      return reporter.did(change);
    };
    const recorded = isResumed ? deployment.changes : undefined;
    const noted: RolloutReporter["noted"] = (baseline) => this.#update({ baseline });
    this.#forward = new StackRollout(connection, plan, { ...reporter, did, noted }, recorded, deployment);
  }

  /** Makes the rollout end after a running handover. It has no effect on an undo, or once the pruning has begun. */
  cancel(): void {
    const { state, isCancelled } = this.deployment;
    if (state === State.RUNNING && !isCancelled && !isPruning(this.deployment)) this.#update({ isCancelled: true });
  }

  /** Runs one round, as {@link StackRollout.advance} does. A failure becomes the state of the deployment. */
  async advance(signal: AbortSignal, onlyHandovers = false): Promise<RoundResult> {
    const isUndo = this.deployment.state === State.ROLLING_BACK;
    try {
      if (isUndo) this.#undo ??= await this.#beginUndo();
      else if (this.deployment.isCancelled) return await this.#advanceCancelled(signal, onlyHandovers);
      const advance = await (this.#undo ?? this.#forward).advance(signal, onlyHandovers);
      if (advance.isOver) this.#update({ state: isUndo ? State.ROLLED_BACK : State.SUCCEEDED });
      return advance;
    } catch (error) {
      if (signal.aborted) return { dueMs: 0 };
      if (!(error instanceof ClientError)) throw error;
      const failure = failureOf(error);
      const undoes = undoesFailure(this.plan, this.deployment, failure) && !(error instanceof ConcurrentChangeError);
      if (isUndo) this.#update({ state: State.FAILED, undoFailure: failure.message });
      else {
        const undoFailure = (undoes && (await this.#foreseeObstacle(failure))) || "";
        this.#update({ state: undoes && !undoFailure ? State.ROLLING_BACK : State.FAILED, failure, undoFailure });
      }
      return { dueMs: 0 };
    } finally {
      const { verdicts } = this.#forward;
      if (verdicts && !isDeepStrictEqual(verdicts, this.deployment.verdicts)) this.#update({ verdicts });
    }
  }

  /** Keeps clients from announcing an undo that will not begin. If the stack cannot be read, the undo reports that. */
  async #foreseeObstacle(failure: DeploymentFailure): Promise<string | undefined> {
    try {
      const view = await readStackView(this.#connection, this.plan.stack);
      return undoObstacle(this.plan, { ...this.deployment, failure }, view);
    } catch (error) {
      if (error instanceof ClientError) return undefined;
      throw error;
    }
  }

  /** Runs a round of a cancelled rollout. It ends once no handover is open and the caller no longer restricts it. */
  async #advanceCancelled(signal: AbortSignal, onlyHandovers: boolean): Promise<RoundResult> {
    const advance = await this.#forward.advance(signal, true);
    if (onlyHandovers || advance.handover || advance.dueMs === 0) return advance;
    const undoes = wouldUndo(this.plan, this.deployment);
    // Without an undo, an old service stays stopped, so the rollout goes on until all its new ones are written.
    if (!undoes && isHandingOver(this.plan, this.deployment)) return this.#forward.advance(signal);
    this.#update({ state: undoes ? State.ROLLING_BACK : State.INTERRUPTED });
    if (undoes) this.#reporter.tell(`rolling back the stack ${this.plan.stack}`);
    return { dueMs: 0 };
  }

  async #beginUndo(): Promise<StackRollout> {
    const networks = await listNetworks(this.#connection);
    const view = await readStackView(this.#connection, this.plan.stack);
    const obstacle = undoObstacle(this.plan, this.deployment, view);
    if (obstacle) throw new ClientError(obstacle);
    const undoWith = (guards: readonly string[]) =>
      planUndo(this.plan, this.deployment.changes, view, networks, guards);
    const guards: string[] = [];
    for (const service of undoWith([]).plan.removals)
      if ((await removalWarnings(this.#connection, [service])).length > 0) guards.push(serviceName(service));
    const { plan, notes, kept } = undoWith(guards);
    this.#update({ undoNotes: notes, kept: kept.length > 0 ? { names: kept } : undefined });
    const did: RolloutReporter["did"] = (change) =>
      this.#update({ undoChanges: [...this.deployment.undoChanges, change] });
    return new StackRollout(this.#connection, plan, { ...this.#reporter, did, progress() {} });
  }

  #update(change: Partial<Deployment>): void {
    this.deployment = { ...this.deployment, ...change };
  }
}

export function failureOf(error: Error): DeploymentFailure {
  const { service, task, isOld, report, verdict } =
    error instanceof RolloutError ? error : ({} as Partial<RolloutError>);
  const message = error.message.slice(0, MAX_MESSAGE_LENGTH);
  // The data must not hold what was cut from the message.
  const data = message === error.message ? (report ?? { kind: "other" }) : undefined;
  return DeploymentFailure.fromPartial({
    message,
    service,
    task,
    isOld,
    report: data,
    route: verdict?.route,
    port: verdict?.port,
  });
}
