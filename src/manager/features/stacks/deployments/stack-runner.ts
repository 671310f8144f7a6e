/** Carries out the deployments of one stack, one at a time, until none is left. See docs/design/deployments.md. */
import { UpdateStatus_UpdateState as UpdateState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type Deployment,
  type DeploymentBlocker,
  type DeploymentPlan,
  type DeploymentReport,
  DeploymentBlocker_Kind as Kind,
  Deployment_State as State,
} from "../../../../api/generated/tswarm/v1/deployments.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { pause } from "../../../../async/timeout.js";
import { Wakeup } from "../../../../async/wakeup.js";
import { stackOf as traceOf } from "../../../../log/stack-trace.js";
import { STACK_LABEL } from "../../../../model/labels/stack-labels.js";
import { blockerText, changesServices, isOver } from "../../../../model/stacks/deployments.js";
import type { UpdateCause } from "../../../../model/status/update-report.js";
import { ClientError } from "../../../../operations/failure.js";
import { isOutdated } from "../../../../rollout/changed-services.js";
import { DeploymentRun, failureOf } from "../../../../rollout/deployment-run.js";
import { deployedService } from "../../../../rollout/progress-messages.js";
import type { RolloutReporter, RoundResult } from "../../../../rollout/rollout.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreEvent } from "../../../../store/change.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { Transaction } from "../../../../store/transaction.js";
import { asStatus } from "../../../calls/write-error.js";
import type { LeaderContext } from "../../../feature.js";
import { ActionApplier } from "../../../orchestrator/action-applier.js";
import { updateSettings } from "../../../orchestrator/update-settings.js";
import { failUpdate } from "../../../orchestrator/updater.js";
import { redactService } from "../../../task-rules/registry-credentials.js";
import { servicesOf } from "../../monitoring/history/release-records.js";
import { beginRelease, withRevisions } from "../../monitoring/history/releases.js";
import { authorConnection } from "./author-connection.js";
import { activeDeployment, DEPLOYMENTS, openDeployments, readPlan, saveDeployment } from "./records.js";
import { runningSchemaMigration } from "./schema-migrations.js";
import type { DeploymentSession } from "./session.js";
import { hasOutdatedInputs, recordBeginning, recordEnd } from "./stack-records.js";

/** How often a stack without changes is checked, and the pause after an error. */
const TICK_MS = 1000;
/** A round that only observes is followed by a pause of so many times its duration, within these limits. */
const PAUSE = { factor: 4, minMs: 20, maxMs: 1000 };
/** How often a long series of changes is recorded, which also shows it to the client. */
const CHECKPOINT_MS = 500;
/** How long an undo waits for the client to read the logs of the failed task. */
const LOG_READING_MS = 5000;
/** A deployment fails after this many errors of the manager. */
const MAX_ERRORS = 30;

export class StackRunner {
  readonly #context: LeaderContext;
  readonly #stack: string;
  readonly #sessionOf: (id: string) => DeploymentSession;
  readonly #changes = new Wakeup();
  readonly #plans = new Map<string, DeploymentPlan>();
  #round = new AbortController();
  #run: DeploymentRun | undefined;
  #savedAtMs = 0;
  #undoAtMs: number | undefined;

  constructor(context: LeaderContext, stack: string, sessionOf: (id: string) => DeploymentSession) {
    this.#context = context;
    this.#stack = stack;
    this.#sessionOf = sessionOf;
  }

  /** The deployment that runs, with the changes that are not recorded yet. */
  get running(): Pick<DeploymentRun, "deployment" | "plan"> | undefined {
    return this.#run;
  }

  /** Ends the present round after its current change, because a client has asked for something or the term is over. */
  wake(): void {
    this.#round.abort();
  }

  /** Never rejects. */
  async serve(term: AbortSignal): Promise<void> {
    const { store, log } = this.#context;
    const unwatch = store.watch([{ kind: "service" }, { kind: "task" }], (events) => {
      if (events.some((event) => stackLabelOf(event) === this.#stack)) this.#changes.wake();
    });
    while (!term.aborted) {
      const open = store.view((read) => openDeployments(read, this.#stack));
      if (open.length === 0) break;
      if (this.#round.signal.aborted) this.#round = new AbortController();
      try {
        await this.#step(open, this.#round.signal);
      } catch (error) {
        // The outcome of the last write may be unknown, so the deployment is resumed as by a new leader.
        this.#run = undefined;
        const errors = ++this.#sessionOf(open[0]!.id).errors;
        if (errors === 1 && !(asStatus(error) instanceof StatusError))
          log(`deployment of ${this.#stack}: ${traceOf(error)}`, "warning");
        const failed = { ...open[0]!, release: 0, state: State.FAILED, failure: failureOf(error as Error) };
        if (errors >= MAX_ERRORS) await this.#save(failed).catch(() => undefined);
        await pause(TICK_MS, term);
      }
    }
    unwatch();
  }

  /** @param open oldest first */
  async #step(open: readonly Deployment[], signal: AbortSignal): Promise<void> {
    const interrupted = open.find(({ id, state }) => {
      const { isInterrupted, isAbandoned, isCancelled } = this.#sessionOf(id);
      return isInterrupted || isAbandoned || (isCancelled && state === State.WAITING);
    });
    if (interrupted) return this.#save({ ...interrupted, state: State.INTERRUPTED });
    const [next, newer] = open.filter(({ state }) => state === State.WAITING);
    if (newer) return this.#save({ ...next!, state: State.SUPERSEDED, supersededBy: newer.author });
    const current = open.find(({ state }) => state !== State.WAITING);
    if (!current) return this.#begin(next!);
    const seen = this.#changes.count;
    const beganMs = performance.now();
    const { dueMs, handover } = await this.#advance(current, signal, next !== undefined);
    if (dueMs === 0) return this.#context.store.turns.next();
    if (next) {
      const awaited = handover
        ? { service: handover, job: "" }
        : this.#context.store.view((read) => runningSchemaMigration(read, this.#planOf(current)));
      if (!awaited) return this.#begin(next, this.#run!.deployment);
      const kind = handover ? Kind.HANDOVER : Kind.MIGRATION;
      await this.#keepWaiting(next, { kind, ...awaited, author: current.author });
    }
    const pauseMs = Math.min(Math.max((performance.now() - beganMs) * PAUSE.factor, PAUSE.minMs), PAUSE.maxMs, dueMs);
    await pause(Math.ceil(pauseMs), signal);
    if (dueMs > pauseMs) await this.#changes.after(seen, signal, Math.ceil(Math.min(dueMs - pauseMs, TICK_MS)));
  }

  async #advance(current: Deployment, signal: AbortSignal, onlyHandovers: boolean): Promise<RoundResult> {
    const run = this.#run ?? this.#start(current, true);
    const before = run.deployment;
    if (before.failure?.service && !this.#sessionOf(before.id).hasSeenFailure) {
      this.#undoAtMs ??= performance.now() + LOG_READING_MS;
      const dueMs = this.#undoAtMs - performance.now();
      if (dueMs > 0) return { dueMs };
    }
    if (this.#sessionOf(before.id).isCancelled) run.cancel();
    const advance = await run.advance(signal, onlyHandovers || this.#delaysUndo(run));
    if (run.deployment !== before) await this.#save(run.deployment);
    return advance;
  }

  /** Whether a cancelled deployment must delay its undo, which would stop a schema migration halfway. */
  #delaysUndo({ deployment, plan }: DeploymentRun): boolean {
    if (!deployment.isCancelled || deployment.state !== State.RUNNING || !plan.rollsBack) return false;
    return this.#context.store.view((read) => runningSchemaMigration(read, plan)) !== undefined;
  }

  /** Starts a deployment, and supersedes the running one in the same transaction, so only if this one can start. */
  async #begin(next: Deployment, superseded?: Deployment): Promise<void> {
    const plan = this.#planOf(next);
    const { stack, origin } = plan;
    let begun: Deployment | undefined;
    try {
      begun = await withRevisions(this.#context.store, stack, (tx) => {
        if (isOutdated(plan, servicesOf(tx, stack).map(redactService)) || hasOutdatedInputs(tx, plan)) return undefined;
        const ended = superseded && { ...superseded, state: State.SUPERSEDED, supersededBy: next.author };
        if (ended) saveDeployment(tx, ended, this.#planOf(ended));
        const release = beginRelease(tx, { stack, origin, changesServices: changesServices(plan) }, next.author);
        recordBeginning(tx, plan, () => newObjectId(this.#context.random));
        const running = { ...next, state: State.RUNNING, release, blocker: undefined, baseline: superseded?.baseline };
        DEPLOYMENTS.put(tx, running);
        return running;
      });
    } catch (error) {
      if (!(error instanceof ClientError || error instanceof StatusError)) throw error;
      return this.#save({ ...next, state: State.FAILED, failure: failureOf(error) });
    }
    if (!begun) return this.#save({ ...next, state: State.OUTDATED });
    if (superseded) this.#plans.delete(superseded.id);
    this.#start(begun, false);
  }

  /** Records what a deployment waits for, and fails it after its time limit. */
  #keepWaiting(next: Deployment, blocker: DeploymentBlocker): Promise<void> {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#planOf(next);
    if (performance.now() - this.#sessionOf(next.id).sinceMs < timeoutMs) return this.#save({ ...next, blocker });
    const failure = failureOf(new Error(`${blockerText(blocker)} has not ended within ${timeoutMs / 1000} s`));
    return this.#save({ ...next, state: State.FAILED, failure });
  }

  #start(deployment: Deployment, isResumed: boolean): DeploymentRun {
    const plan = this.#planOf(deployment);
    const session = this.#sessionOf(deployment.id);
    const report = (what: Partial<DeploymentReport>): void => session.report(run.deployment.changes.length, what);
    // The next leader reads the times of the verdicts, so they count from 1970. They must not jump with the clock.
    const originMs = this.#context.store.clock.now() - performance.now();
    const reporter: RolloutReporter = {
      now: () => Math.round(originMs + performance.now()),
      did: () => (performance.now() - this.#savedAtMs < CHECKPOINT_MS ? undefined : this.#save(run.deployment)),
      progress: (states) => report({ services: states.map(deployedService) }),
      warn: (warning) => report({ warning }),
      tell: (note) => report({ note }),
      failUpdate: (serviceId, cause) => this.#failUpdate(serviceId, cause),
    };
    const connection = authorConnection(this.#context, deployment.author, plan.certificateId);
    const run: DeploymentRun = new DeploymentRun(connection, plan, deployment, reporter, isResumed);
    this.#run = run;
    this.#savedAtMs = performance.now();
    this.#undoAtMs = undefined;
    return run;
  }

  #failUpdate(serviceId: string, cause: UpdateCause): Promise<void> {
    const { store, random, features } = this.#context;
    return store.update((tx) => {
      const service = tx.get("service", serviceId);
      if (service?.updateStatus?.state !== UpdateState.UPDATING) return;
      const action = failUpdate(service, updateSettings(service), cause, store.clock.now());
      new ActionApplier(store.clock, random, features).perform(tx, serviceId, [action]);
    });
  }

  async #save(deployment: Deployment): Promise<void> {
    const plan = this.#planOf(deployment);
    const { store } = this.#context;
    const { id, stack, release, changes } = deployment;
    const save = (tx: Transaction, saved: Deployment): void => {
      if (isOver(saved) && activeDeployment(tx, stack)?.id === id) recordEnd(tx, plan, saved);
      saveDeployment(tx, saved, plan);
    };
    await withRevisions(store, stack, (tx) => save(tx, deployment)).catch((error: unknown) => {
      if (!(error instanceof StatusError)) throw error;
      // The services have changed in any case, so the deployment is saved without its release.
      const warning = `the result of release ${release} of ${stack} could not be recorded: ${error.message}; the services are not affected, but the history shows the release as unfinished`;
      this.#sessionOf(id).report(changes.length, { warning });
      return store.update((tx) => save(tx, { ...deployment, release: 0 }));
    });
    this.#savedAtMs = performance.now();
    if (!isOver(deployment)) return;
    this.#plans.delete(deployment.id);
    if (this.#run?.deployment.id === deployment.id) this.#run = undefined;
  }

  #planOf({ id }: Deployment): DeploymentPlan {
    return getOrAdd(this.#plans, id, () => this.#context.store.view((read) => readPlan(read, id)));
  }
}

function stackLabelOf(event: StoreEvent): string | undefined {
  if (event.kind === "task") return event.object.serviceAnnotations?.labels[STACK_LABEL];
  return event.kind === "service" ? event.object.spec?.annotations?.labels[STACK_LABEL] : undefined;
}
