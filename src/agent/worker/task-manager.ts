/**
 * Drives one task through its life cycle: it asks the state machine which call comes next, runs the steps that it was
 * given for that call, and reports the result.
 *
 * The managers start the replacement of an exclusive task as soon as they hear of its end. So such a task gets a final state only when
 * nothing of it runs or can still start, however long it takes to make sure of that.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { aborted } from "../../async/timeout.js";
import { type Failure, uncertainEnd, writeFailure } from "../../model/status/task-failure.js";
import { plainStep } from "../../model/status/task-report.js";
import { backOffMs, MAX_RETRY_BACKOFF_MS } from "../retry-backoff.js";
import { PreparationLostError, type TaskController, TaskError } from "../runtime/contract.js";
import { failureLine } from "./failure-line.js";
import { INTERRUPTED, runSteps } from "./life-step.js";
import { ManagedTask, type StepsOf } from "./managed-task.js";
import { RetryTimeout } from "./retry-timeout.js";
import type { TaskDependencies } from "./task-dependencies.js";
import { mayHaveStarted } from "./task-life.js";
import { storedStatus } from "./task-status.js";
import {
  applyOutcome,
  type CallOutcome,
  type ControllerCall,
  nextAction,
  resolveController,
  type StepStatus,
} from "./task-step.js";

export type { TaskDependencies };

/** The backoff starts at this attempt when a removal fails: what is being removed may be busy for a while, so a retry every 100 ms is of no use. */
const REMOVAL_BACKOFF_ATTEMPT = 4;

export class TaskManager {
  readonly #deps: TaskDependencies;
  readonly #task: ManagedTask;
  readonly #retries: RetryTimeout;
  /** Asks the node's policy about the task as its controller has read it; undefined once the task is admitted. */
  #refusal: (() => Promise<string | undefined>) | undefined;
  #done: Promise<void> = Promise.resolve();

  /**
   * Creates the manager of a task; nothing happens until {@link start}.
   * @param task its status is the last one that this node gave it, or the manager's for a new task
   */
  constructor(task: Task, dependencies: TaskDependencies, stepsOf: StepsOf) {
    this.#deps = dependencies;
    this.#task = new ManagedTask(task, dependencies, stepsOf);
    this.#retries = new RetryTimeout(dependencies.clock);
  }

  get task(): Task {
    return this.#task.current;
  }

  /** The task's controller; undefined when nothing on this node can or may run the task. */
  get controller(): TaskController | undefined {
    return this.#refusal ? undefined : this.#task.controller;
  }

  /**
   * Starts to drive the task.
   * @param recorded resolves when the task is on record for the next agent: nothing is done for it before. Absent for a task from the
   *   record of an earlier agent
   */
  start(recorded?: Promise<void>): void {
    // The record of an earlier agent may lag behind what it did.
    this.#task.note(recorded ? "assign" : "launch");
    this.#done = (recorded ?? Promise.resolve()).then(() => this.#run());
  }

  /** Updates the task with what a manager says about it; the status remains the node's own. */
  update(task: Task): void {
    this.#task.update(task);
  }

  /**
   * Ends the task and removes its resources.
   * @returns when nothing is left of it, or when it was detached meanwhile
   */
  async remove(): Promise<void> {
    this.#task.note("remove");
    this.#task.wake();
    await this.#done;
    for (const part of this.#task.steps.parts) part.forget?.();
  }

  /** Stops managing the task and leaves it as it is; nothing is reported about it any more. */
  detach(): void {
    const task = this.#task;
    task.note("detach");
    task.sandbox.detach();
    for (const part of task.steps.parts) part.detach?.();
    task.controller?.detach();
    task.wake();
  }

  async #run(): Promise<void> {
    const task = this.#task;
    const resolved = this.#resolve();
    if (resolved.state >= TaskState.COMPLETE) await this.#end(resolved);
    else task.setStatus(resolved);
    for (let failures = 0; !task.isDetached;) {
      const { change } = task;
      const action = nextAction(task.desired, task.state);
      if (action.kind === "advance") {
        task.setStatus({ state: action.state, step: plainStep(action.message) });
      } else if (action.kind === "call") {
        const attempted = await this.#attempt(action.call, change);
        const outcome = this.#retries.apply(action.call, attempted);
        if (outcome !== attempted) task.note("give-up");
        const { status } = applyOutcome(storedStatus(this.task.status), action.call, outcome);
        if (status.state >= TaskState.COMPLETE) await this.#end(status);
        else task.setStatus(status);
        if (outcome.kind === "temporary") await this.#backOff(failures++, change);
        else failures = 0;
      } else if (await this.#idle(change)) {
        return;
      }
    }
  }

  /** Looks for the task's controller. @returns the status that follows from that */
  #resolve(): StepStatus {
    this.#refusal = this.#deps.refusal?.bind(undefined, this.task);
    let failure: Failure | undefined;
    try {
      this.#task.controller = this.#deps.controllerFor(this.task);
    } catch (error) {
      failure = failureOf(error);
    }
    return resolveController(storedStatus(this.task.status), failure);
  }

  async #attempt(call: ControllerCall, change: AbortSignal): Promise<CallOutcome> {
    const task = this.#task;
    // Without a controller the status is final and no call is ever due.
    const controller = task.controller!;
    try {
      if (this.#refusal && call !== "shutdown") await this.#admit(controller, await this.#refusal());
      return await runSteps(task.steps[call], { controller, change, isAdmitted: !this.#refusal });
    } catch (error) {
      if (task.isDetached) return INTERRUPTED;
      if (error instanceof PreparationLostError) task.note("lose-preparation");
      const failure = failureOf(error);
      const kind = error instanceof TaskError && error.fatal ? "fatal" : "temporary";
      // Retries often fail for the same reason again and again, which is logged only once.
      const line = failureLine(this.task, call, kind, (error as Error).message);
      if (writeFailure(failure) !== this.task.status?.err) this.#deps.log(line, "warning");
      return { kind, failure };
    }
  }

  /** Applies the policy's decision. A refused task that an earlier agent has started is stopped. @throws TaskError */
  async #admit(controller: TaskController, refusal: string | undefined): Promise<void> {
    if (refusal === undefined) {
      this.#refusal = undefined;
      return;
    }
    const task = this.#task;
    if (task.state >= TaskState.STARTING) task.sandbox.ended();
    if (mayHaveStarted(task.life)) await controller.shutdown();
    throw new TaskError(`${task.label}: ${refusal}`, true);
  }

  /** Reports a final status as soon as it may be reported. */
  async #end(final: StepStatus): Promise<void> {
    const task = this.#task;
    for (const part of task.steps.parts) {
      const pending = part.beforeEnd?.();
      if (pending) await pending;
    }
    const holdsOthersBack = task.isExclusive || task.controller?.hasUnsavedData;
    const mustBeCertain = task.state < TaskState.COMPLETE && holdsOthersBack && mayHaveStarted(task.life);
    if (mustBeCertain) await this.#ensureEnded(final);
    task.setStatus(final);
  }

  /** Ends whatever is left of the task, and retries until that has worked. Meanwhile the task keeps its state, and its error says why. */
  async #ensureEnded(final: StepStatus): Promise<void> {
    const task = this.#task;
    for (let failures = 0; !task.isDetached; failures++) {
      const { controller, change } = task;
      try {
        if (controller) await (controller.ensureEnded?.() ?? controller.shutdown());
        else await this.#deps.purge?.(this.task);
        task.note("confirm-end");
        return;
      } catch (error) {
        // No manager waits for the end of a task that it has withdrawn. The removal ends what is left.
        if (task.life.goal !== "drive") return;
        task.amend({ failure: uncertainEnd((error as Error).message, final.failure) });
        await this.#backOff(failures, change);
      }
    }
  }

  /**
   * Does what is left when no action is due: it releases the sandbox, waits for a change, or removes the task.
   * @returns whether nothing is left to do for the task
   */
  async #idle(change: AbortSignal): Promise<boolean> {
    const { state, desired, life, sandbox, controller, label } = this.#task;
    // The desired state of a job's task stays COMPLETE, but the managers give its addresses to others.
    if (state >= TaskState.COMPLETE && desired >= TaskState.COMPLETE && !sandbox.released) {
      await sandbox.release(change);
      return false;
    }
    if (life.goal !== "remove") {
      await (life.phase === "abandoned" ? this.#stopAbandoned(change) : aborted(change));
      return false;
    }
    try {
      await controller?.remove();
      return true;
    } catch (error) {
      this.#deps.log(`${label}: cannot remove the task, will retry: ${(error as Error).message}`, "warning");
      await this.#backOff(REMOVAL_BACKOFF_ATTEMPT, change);
      return false;
    }
  }

  async #stopAbandoned(change: AbortSignal): Promise<void> {
    try {
      await this.#task.controller?.shutdown();
      this.#task.note("confirm-end");
    } catch {
      // The task's error already says what is wrong with the runtime.
      await this.#deps.clock.pause(MAX_RETRY_BACKOFF_MS, change);
    }
  }

  async #backOff(attempt: number, change: AbortSignal): Promise<void> {
    await this.#deps.clock.pause(backOffMs(attempt, this.#deps.random()), change);
  }
}

function failureOf(error: unknown): Failure {
  return { kind: "other", detail: (error as Error).message, ...(error instanceof TaskError && error.known) };
}
