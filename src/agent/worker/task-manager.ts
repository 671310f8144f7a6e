/**
 * Drives one task through its life cycle: it asks the state machine what comes next, has the executor and the network do it, and
 * reports the result.
 *
 * The order is connect → start → post_start → healthy, where there is a check → activate → RUNNING is reported. To stop: pre_stop → drain →
 * stop signal, grace period, kill → withdraw → release. When the task ends by itself: withdraw at once → the end is reported → the sandbox
 * lingers for a while, so that its kernel answers late packets with resets.
 *
 * The managers start the replacement of an exclusive task as soon as they hear of its end. So such a task gets a final state only when
 * nothing of it runs or can still start, however long it takes to make sure of that.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { aborted } from "../../async/timeout.js";
import { EXCLUSIVE_LABEL, taskLabel } from "../../model/labels/task-label.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { ownerName } from "../../model/sidecars.js";
import { withoutOutput } from "../../model/status/program-output.js";
import { KILLED_STATUS } from "../../model/task-states.js";
import { backOffMs, MAX_RETRY_BACKOFF_MS } from "../clock.js";
import { firstEvent } from "../health/health-watch.js";
import { type HealthMonitor, PreparationLostError, type TaskController, TaskError } from "../runtime/contract.js";
import { HookRunner } from "./hook-runner.js";
import { RetryTimeout } from "./retry-timeout.js";
import { SandboxLifecycle } from "./sandbox-lifecycle.js";
import { SharedSandbox } from "./shared-sandbox.js";
import { limitProgress, reportedStep, uncertainEndError } from "./status-texts.js";
import { TaskChecks } from "./task-checks.js";
import type { TaskDependencies } from "./task-dependencies.js";
import { exitError, stepStatus, type TaskRuntimeStatus, taskRuntimeStatus, taskStatus } from "./task-status.js";
import {
  applyOutcome,
  type CallOutcome,
  type ControllerCall,
  nextAction,
  resolveController,
  type StepStatus,
} from "./task-step.js";

export type { TaskDependencies };

export class TaskManager {
  readonly #deps: TaskDependencies;
  readonly #label: string;
  readonly #sandbox: SandboxLifecycle;
  readonly #shared: SharedSandbox;
  readonly #checks: TaskChecks;
  readonly #hooks: HookRunner;
  readonly #retries: RetryTimeout;
  #task: Task;
  #controller: TaskController | undefined;
  /** Asks the node's policy about the task as its controller has read it; undefined once the task is admitted. */
  #refusal: (() => Promise<string | undefined>) | undefined;
  #facts: TaskRuntimeStatus | undefined;
  /** Cancels a long step towards running, when the task is to end and for no other change. */
  #cancellation: AbortController | undefined;
  /** Whether this agent or an earlier one may have started the task. The record of an earlier one may lag behind what it did. */
  #mayHaveStarted = false;
  /** False while the task is known only from the record of an earlier agent. */
  #isAssigned = false;
  /** Whether the managers have the task in a final state, which an earlier agent may have reported without recording it. */
  #isOverForManagers = false;
  /** Whether the task was given up while its runtime did not answer: a start that the runtime performs late has to be undone. */
  #isAbandoned = false;
  #isPreparationLost = false;
  #wasActivated = false;
  #isChecked = false;
  #removing = false;
  #detached = false;
  #change = new AbortController();
  #done: Promise<void> = Promise.resolve();

  /**
   * Creates the manager of a task; nothing happens until {@link start}.
   * @param task its status is the last one that this node gave it, or the manager's for a new task
   */
  constructor(task: Task, dependencies: TaskDependencies) {
    this.#task = task;
    this.#deps = dependencies;
    this.#label = taskLabel(task);
    this.#facts = taskRuntimeStatus(task.status);
    this.#checks = new TaskChecks(dependencies, () => this.#task, this.#amend.bind(this));
    this.#hooks = new HookRunner(dependencies, () => this.#task, this.#amend.bind(this));
    this.#retries = new RetryTimeout(dependencies.clock);
    this.#sandbox = new SandboxLifecycle(
      dependencies.network,
      dependencies,
      task.id,
      this.#label,
      this.#state >= TaskState.STARTING,
      () => this.#amend({}),
    );
    this.#shared = new SharedSandbox(task, dependencies.shared ?? new Map(), {
      controller: () => this.#controller,
      sandbox: () => (this.#isChecked || this.#state === TaskState.RUNNING ? this.#sandbox.current : undefined),
      wake: () => this.#wake(),
    });
  }

  get task(): Task {
    return this.#task;
  }

  /** The task's controller; undefined when nothing on this node can or may run the task. */
  get controller(): TaskController | undefined {
    return this.#refusal ? undefined : this.#controller;
  }

  /**
   * Starts to drive the task.
   * @param recorded resolves when the task is on record for the next agent: nothing is done for it before. Absent for a task from the
   *   record of an earlier agent
   */
  start(recorded?: Promise<void>): void {
    this.#isAssigned = recorded !== undefined;
    this.#mayHaveStarted = recorded === undefined || this.#state >= TaskState.STARTING;
    this.#done = (recorded ?? Promise.resolve()).then(() => this.#run());
  }

  /** Updates the task with what a manager says about it; the status remains the node's own. */
  update(task: Task): void {
    this.#isAssigned = true;
    this.#isOverForManagers = (task.status?.state ?? TaskState.NEW) >= TaskState.COMPLETE;
    const { status, spec, networks, endpoint } = this.#task;
    // What the policy has checked cannot be replaced afterwards.
    this.#task = { ...task, status, ...(this.#deps.refusal && { spec, networks, endpoint }) };
    this.#deps.changed(this.#task, false);
    this.#wake();
  }

  /**
   * Ends the task and removes its resources.
   * @returns when nothing is left of it, or when it was detached meanwhile
   */
  async remove(): Promise<void> {
    this.#removing = true;
    this.#wake();
    await this.#done;
    this.#shared.forget();
  }

  /** Stops managing the task and leaves it as it is; nothing is reported about it any more. */
  detach(): void {
    this.#detached = true;
    this.#sandbox.detach();
    this.#checks.end();
    this.#hooks.detach();
    this.#controller?.detach();
    this.#wake();
  }

  get #state(): TaskState {
    return this.#task.status?.state ?? TaskState.NEW;
  }

  get #desired(): TaskState {
    if (this.#removing) return TaskState.REMOVE;
    const mustEnd = (this.#isOverForManagers && this.#isExclusive) || this.#shared.isDismissed;
    return mustEnd ? Math.max(this.#task.desiredState, TaskState.SHUTDOWN) : this.#task.desiredState;
  }

  /** Whether this agent is to bring the task no further towards running. */
  get #isUnwanted(): boolean {
    return this.#detached || this.#desired >= TaskState.SHUTDOWN;
  }

  get #isExclusive(): boolean {
    return this.#task.annotations?.labels[EXCLUSIVE_LABEL] !== undefined || this.#shared.isSidecar;
  }

  async #run(): Promise<void> {
    const resolved = this.#resolve();
    if (resolved.state >= TaskState.COMPLETE && this.#shared.hasSidecars) await this.#shared.killSidecars();
    if (this.#needsCertainty(resolved)) await this.#ensureEnded(resolved);
    this.#setStatus(resolved);
    for (let failures = 0; !this.#detached; ) {
      const change = this.#change.signal;
      const action = nextAction(this.#desired, this.#state);
      if (action.kind === "advance") {
        this.#setStatus({ state: action.state, message: action.message, err: "" });
      } else if (action.kind === "call") {
        const attempted = await this.#attempt(action.call, change);
        const outcome = this.#retries.apply(action.call, attempted);
        if (outcome !== attempted) this.#isAbandoned = this.#mayHaveStarted;
        const { status } = applyOutcome(stepStatus(this.#task.status), action.call, outcome);
        if (status.state >= TaskState.COMPLETE && this.#shared.hasSidecars) await this.#shared.killSidecars();
        if (this.#needsCertainty(status)) await this.#ensureEnded(status);
        this.#setStatus(status);
        if (outcome.kind === "temporary") await this.#backOff(failures++, change);
        else failures = 0;
      } else if (await this.#idle(change)) {
        return;
      }
    }
  }

  /** Whether this status may be reported only after {@link #ensureEnded}. */
  #needsCertainty(next: StepStatus): boolean {
    const ends = next.state >= TaskState.COMPLETE && this.#state < TaskState.COMPLETE;
    return ends && this.#isExclusive && this.#mayHaveStarted;
  }

  /** Ends whatever is left of the task, and retries until that has worked. Meanwhile the task keeps its state, and its error says why. */
  async #ensureEnded(final: StepStatus): Promise<void> {
    const controller = this.#controller;
    for (let failures = 0; !this.#detached; failures++) {
      const change = this.#change.signal;
      try {
        if (controller) await (controller.ensureEnded?.() ?? controller.shutdown());
        else await this.#deps.purge?.(this.#task);
        this.#isAbandoned = false;
        return;
      } catch (error) {
        // No manager waits for the end of a task that it has withdrawn. The removal ends what is left.
        if (this.#removing) return;
        this.#amend({ err: uncertainEndError(final, (error as Error).message) });
        await this.#backOff(failures, change);
      }
    }
  }

  /** Looks for the task's controller. @returns the status that follows from that */
  #resolve(): StepStatus {
    this.#refusal = this.#deps.refusal?.bind(undefined, this.#task);
    let reason: string | undefined;
    try {
      this.#controller = this.#deps.controllerFor(this.#task);
    } catch (error) {
      reason = (error as Error).message;
    }
    return resolveController(stepStatus(this.#task.status), reason);
  }

  async #attempt(call: ControllerCall, change: AbortSignal): Promise<CallOutcome> {
    // Without a controller the status is final and no call is ever due.
    const controller = this.#controller!;
    try {
      if (this.#refusal && call !== "shutdown") await this.#admit(controller, await this.#refusal());
      switch (call) {
        case "prepare":
          return await this.#prepare(controller);
        case "start":
          if (this.#isExclusive && !this.#isAssigned && !(await controller.isRunning())) {
            // The record may be older than a report of the task's end, and its replacement may be running.
            await aborted(change);
            return INTERRUPTED;
          }
          if (this.#isPreparationLost && (await this.#prepare(controller)) === INTERRUPTED) return INTERRUPTED;
          if (this.#shared.isSidecar && !(await this.#shared.borrow())) return await this.#awaitOwner(change);
          if (!this.#checks.isWatched) await this.#deps.starts.run(() => this.#start(controller));
          if (this.#hooks.has("post_start") && !(await this.#postStart(controller))) return INTERRUPTED;
          return await this.#awaitHealthy(controller, change);
        case "wait":
          return await this.#wait(controller, change);
        case "shutdown":
          await this.#stop(controller);
          if (this.#state >= TaskState.STARTING) await this.#sandbox.stopped();
          return { kind: "done" };
      }
    } catch (error) {
      if (this.#detached) return INTERRUPTED;
      this.#isPreparationLost ||= error instanceof PreparationLostError;
      const { message } = error as Error;
      // Retries often fail for the same reason again and again, which is logged only once.
      const line = `task ${this.#task.id}: ${call} failed: ${withoutValues(withoutOutput(message), this.#task.spec)}`;
      if (message !== this.#task.status?.err) this.#deps.log(line, "warning");
      return { kind: error instanceof TaskError && error.fatal ? "fatal" : "temporary", error: message };
    }
  }

  /** Applies the policy's decision. A refused task that an earlier agent has started is stopped. @throws TaskError */
  async #admit(controller: TaskController, refusal: string | undefined): Promise<void> {
    if (refusal === undefined) {
      this.#refusal = undefined;
      return;
    }
    if (this.#state >= TaskState.STARTING) this.#sandbox.ended();
    if (this.#mayHaveStarted) await controller.shutdown();
    throw new TaskError(`${this.#label}: ${refusal}`, true);
  }

  /** Prepares what the task needs. That may take long. */
  async #prepare(controller: TaskController): Promise<CallOutcome> {
    this.#cancellation = new AbortController();
    const { signal } = this.#cancellation;
    const say = (text: string) => this.#amend({ message: `preparing: ${text}` });
    try {
      await controller.prepare(signal, limitProgress(this.#deps.clock, signal, say));
      if (this.#isPreparationLost) this.#setStatus({ state: this.#state, message: "starting", err: "" });
      this.#isPreparationLost = false;
      return { kind: "done" };
    } catch (error) {
      if (signal.aborted) return INTERRUPTED;
      throw error;
    } finally {
      this.#cancellation = undefined;
    }
  }

  async #awaitOwner(change: AbortSignal): Promise<CallOutcome> {
    this.#checks.notYet(`waits for ${ownerName(this.#task.spec)} to be ready`);
    await this.#deps.clock.pause(OWNER_POLL_MS, change);
    return INTERRUPTED;
  }

  async #start(controller: TaskController): Promise<void> {
    const fail = (error: unknown): never => {
      this.#sandbox.ended();
      throw error;
    };
    const hostname = controller.hostname && (await controller.hostname().catch(fail));
    const sandbox = await (this.#shared.isSidecar
      ? this.#shared.borrow()
      : this.#sandbox.connect(this.#task, hostname));
    if (!sandbox) throw new TaskError(`${this.#label}: the task whose network it uses has ended`, false);
    this.#mayHaveStarted = true;
    try {
      this.#facts = { ...(await controller.start(sandbox)), exitCode: 0 };
    } catch (error) {
      fail(error);
    }
    if (this.#facts?.warning) this.#deps.log(`${this.#label}: Docker warns: ${this.#facts.warning}`, "warning");
  }

  /** Runs the task's `post_start`. @returns whether the task is still wanted @throws TaskError when it has failed, and the task was stopped */
  async #postStart(controller: TaskController): Promise<boolean> {
    this.#cancellation = new AbortController();
    const failure = this.#isUnwanted ? "" : await this.#hooks.run("post_start", controller, this.#cancellation.signal);
    if (failure === "") return !this.#isUnwanted;
    await this.#stop(controller, true);
    this.#sandbox.ended();
    throw new TaskError(failure, true);
  }

  /** Waits until the task is healthy. As a rule, one with a health check gets no traffic, and does not count as running, before that. */
  async #awaitHealthy(controller: TaskController, change: AbortSignal): Promise<CallOutcome> {
    const watch = this.#checks.watch(controller, "starting");
    if (watch) {
      const early = this.#checks.onlyReports && (await this.#serveUnchecked(controller, watch, change));
      const outcome = early || (await this.#awaitExit(controller, watch, change, this.#checks.untilRunning(watch)));
      if (outcome) return outcome;
    }
    this.#isChecked = !this.#isUnwanted;
    return this.#activate(controller);
  }

  /** Gives a task traffic before it is healthy, as Compose does, unless another one serves. @returns what has prevented that */
  async #serveUnchecked(
    controller: TaskController,
    watch: HealthMonitor,
    change: AbortSignal,
  ): Promise<CallOutcome | undefined> {
    const over = new AbortController();
    const due = Promise.race([watch.healthy, this.#deps.network.untilAlone?.(this.#task.id, over.signal)]);
    const outcome = await this.#awaitExit(controller, watch, change, due).finally(() => over.abort(CHANGED));
    if (outcome || (await this.#activate(controller)) === INTERRUPTED) return outcome ?? INTERRUPTED;
    // This status has the process, for which the dependents wait.
    this.#amend({ message: "waiting for its health check" });
    return undefined;
  }

  async #activate(controller: TaskController): Promise<CallOutcome> {
    if (this.#isUnwanted) return INTERRUPTED;
    if (this.#shared.isSidecar) return { kind: "done" };
    this.#wasActivated = true;
    this.#checks.serve(controller);
    this.#cancellation = new AbortController();
    const { signal } = this.#cancellation;
    // The task may end while the network waits for it to serve; the next "wait" call reports that.
    const ended = Promise.allSettled([controller.wait()]);
    await Promise.race([
      this.#sandbox.activate(this.#task, { exposesPorts: this.#facts?.exposesPorts, signal }),
      ended,
    ]);
    return signal.aborted ? INTERRUPTED : { kind: "done" };
  }

  async #wait(controller: TaskController, change: AbortSignal): Promise<CallOutcome> {
    if (!this.#sandbox.connected) {
      const serve = () => this.#checks.serve(controller);
      if ((await controller.isRunning()) && !this.#shared.isSidecar) this.#sandbox.adopt(() => this.#task, serve);
      // The runtime has answered, so an error that said why it could not does not apply any more.
      this.#amend({ err: "" });
    }
    if (this.#isAssigned) this.#hooks.answerRequest(controller);
    return (await this.#awaitExit(controller, this.#checks.watch(controller, "healthy"), change)) ?? INTERRUPTED;
  }

  /**
   * Waits for the end of a task: by itself, or because it is unhealthy and therefore stopped.
   * @param up ends the wait early when it resolves
   * @returns undefined when `up` ended the wait
   */
  async #awaitExit(
    controller: TaskController,
    watch: HealthMonitor | undefined,
    change: AbortSignal,
    up?: Promise<void>,
  ): Promise<CallOutcome | undefined> {
    const result = await firstEvent(controller, watch, change, up).catch((error: unknown) => {
      // Only a TaskError means that the task is over; any other error means that the runtime cannot tell at present.
      if (error instanceof TaskError) {
        this.#checks.end();
        this.#sandbox.ended();
      }
      throw error;
    });
    if (result === undefined) return undefined;
    if (result === null) return INTERRUPTED;
    const isUnhealthy = typeof result === "string";
    if (isUnhealthy) {
      this.#deps.log(`${this.#label}: ${withoutOutput(result)}`);
      // The connections of a program that hangs would never finish.
      await this.#stop(controller, true);
    }
    this.#checks.end();
    this.#sandbox.ended();
    const exit = isUnhealthy ? await controller.wait() : result;
    this.#facts = { pid: 0, ...this.#facts, exitCode: exit.code };
    const error = isUnhealthy ? result : exitError(exit);
    return error === undefined ? { kind: "done" } : { kind: "fatal", error };
  }

  async #stop(controller: TaskController, isBrief = false): Promise<void> {
    this.#checks.beginStop(this.controller);
    this.#shared.watchEnd();
    // A primary hands over while it can be reached. A task that may have a replacement already must not wait.
    const isUrgent = (this.#isOverForManagers && this.#isExclusive) || this.#shared.isOrphaned;
    if (this.#hooks.has("pre_stop") && !isUrgent) await this.#hooks.run("pre_stop", controller);
    // A task that is still starting is in rotation if it was told to stop just as it was activated.
    if (this.#state === TaskState.RUNNING || this.#wasActivated) await this.#sandbox.drain(this.#task, isBrief);
    this.#checks.end();
    await (this.#shared.isSidecar ? this.#shared.killIfOrphaned() : this.#shared.stopSidecars());
    if (this.#detached) throw CHANGED;
    await controller.shutdown();
    if (controller.wasKilled) this.#facts = { pid: 0, ...this.#facts, exitCode: KILLED_STATUS };
  }

  /**
   * Does what is left when no action is due: it releases the sandbox, waits for a change, or removes the task.
   * @returns whether nothing is left to do for the task
   */
  async #idle(change: AbortSignal): Promise<boolean> {
    // The desired state of a job's task stays COMPLETE, but the managers give its addresses to others.
    if (this.#state >= TaskState.COMPLETE && this.#desired >= TaskState.COMPLETE && !this.#sandbox.released) {
      await this.#sandbox.release(change);
      return false;
    }
    if (!this.#removing) {
      await (this.#isAbandoned ? this.#stopAbandoned(change) : aborted(change));
      return false;
    }
    try {
      await this.#controller?.remove();
      return true;
    } catch (error) {
      this.#deps.log(`${this.#label}: cannot remove the task, will retry: ${(error as Error).message}`, "warning");
      await this.#backOff(REMOVAL_BACKOFF_ATTEMPT, change);
      return false;
    }
  }

  async #stopAbandoned(change: AbortSignal): Promise<void> {
    try {
      await this.#controller?.shutdown();
      this.#isAbandoned = false;
    } catch {
      // The task's error already says what is wrong with the runtime.
      await this.#deps.clock.pause(MAX_RETRY_BACKOFF_MS, change);
    }
  }

  async #backOff(attempt: number, change: AbortSignal): Promise<void> {
    await this.#deps.clock.pause(backOffMs(attempt, this.#deps.random()), change);
  }

  #amend(change: Partial<StepStatus>): void {
    this.#setStatus({ ...stepStatus(this.#task.status), ...change });
  }

  #setStatus(next: StepStatus): void {
    if (this.#detached) return;
    if (next.state >= TaskState.COMPLETE) this.#shared.ended();
    const err = next.state === TaskState.SHUTDOWN ? next.err || this.#hooks.stopFailure : next.err;
    if (next.state >= TaskState.COMPLETE) this.#checks.end();
    const noted = this.#checks.noted({ ...next, err });
    const step = reportedStep(noted, this.#task, this.#facts, this.#sandbox.portNote);
    const before = this.#task.status;
    const old = stepStatus(before);
    if (old.state === step.state && old.message === step.message && old.err === step.err) return;
    this.#deps.log.debug?.(
      `task ${this.#task.id} (${this.#label}): ${TaskState[old.state]} -> ${TaskState[step.state]}: ${step.message}`,
    );
    const own = this.#facts?.ports;
    const ports = own ? { ports: [...own] } : this.#deps.network.portStatus?.(this.#task);
    const status = taskStatus(step, before, this.#facts, ports, this.#deps.clock.now());
    this.#task = { ...this.#task, status };
    this.#deps.changed(this.#task, true);
  }

  #wake(): void {
    if (this.#isUnwanted) this.#cancellation?.abort(CHANGED);
    const before = this.#change;
    this.#change = new AbortController();
    before.abort(CHANGED);
  }
}

/** A single shared error, because creating one each time would cost more than everything else that a change involves. */
const CHANGED = new Error("the task's desired state changed");
/** The backoff starts at this attempt when a removal fails: what is being removed may be busy for a while, so a retry every 100 ms is of no use. */
const REMOVAL_BACKOFF_ATTEMPT = 4;
const OWNER_POLL_MS = 200;

const INTERRUPTED: CallOutcome = { kind: "interrupted" };
