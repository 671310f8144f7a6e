/** The steps in which a task's runtime prepares, starts and stops it. */
import { aborted } from "../../../async/timeout.js";
import { type OnProgress, plainStep } from "../../../model/status/task-report.js";
import { KILLED_STATUS } from "../../../model/task-states.js";
import type { TaskController, TaskSandbox } from "../../runtime/contract.js";
import { type CallStep, INTERRUPTED, when } from "../life-step.js";
import { CHANGED, type ManagedTask } from "../managed-task.js";
import type { TaskDependencies } from "../task-dependencies.js";
import { isPreparationLost } from "../task-life.js";

/** Progress is reported no more often than this, because each report is an entry in the managers' log. */
const PROGRESS_INTERVAL_MS = 5000;

type Connect = (hostname: string | undefined) => Promise<TaskSandbox>;

export class RuntimeSteps {
  readonly #task: ManagedTask;
  readonly #deps: TaskDependencies;
  readonly #connect: Connect;

  /** @param connect provides the sandbox in which the task starts */
  constructor(task: ManagedTask, dependencies: TaskDependencies, connect: Connect) {
    this.#task = task;
    this.#deps = dependencies;
    this.#connect = connect;
  }

  /** Prepares what the task needs. That may take long. */
  readonly prepare: CallStep = async ({ controller }) => {
    const task = this.#task;
    const signal = task.newCancellation();
    let reportedAtMs = Number.NEGATIVE_INFINITY;
    const progress: OnProgress = (activity, amount) => {
      const nowMs = this.#deps.clock.steady();
      if (signal.aborted || nowMs - reportedAtMs < PROGRESS_INTERVAL_MS) return;
      reportedAtMs = nowMs;
      task.amend({ step: { kind: "progress", activity, amount } });
    };
    try {
      await controller.prepare(signal, progress);
    } catch (error) {
      if (signal.aborted) return INTERRUPTED;
      throw error;
    }
    if (isPreparationLost(task.life)) task.amend({ step: plainStep("starting"), failure: undefined });
    task.note("prepare");
    return undefined;
  };

  readonly prepareAgain: CallStep = when(() => isPreparationLost(this.#task.life), this.prepare);

  /**
   * Holds back an exclusive task that is known only from the record of an earlier agent. The record may be older than a
   * report of the task's end, and its replacement may be running.
   */
  readonly awaitAssignment: CallStep = when(
    () => this.#task.isExclusive && this.#task.life.assignment === "unconfirmed",
    async ({ controller, change }) => {
      if (await controller.isRunning()) return undefined;
      await aborted(change);
      return INTERRUPTED;
    },
  );

  readonly launch: CallStep = ({ controller }) => this.#deps.starts.run(() => this.#launch(controller));

  readonly reportMissingFiles: CallStep = ({ controller }) => {
    if (!controller.lacksFiles?.()) return undefined;
    this.#task.facts = { pid: 0, exitCode: 0, ...this.#task.facts, lacksFiles: true };
    this.#task.amend({});
    return undefined;
  };

  /** Sends the stop signal, and kills the task after its grace period. */
  readonly shutdown: CallStep = async ({ controller }): Promise<undefined> => {
    const task = this.#task;
    if (task.isDetached) throw CHANGED;
    await controller.shutdown();
    if (controller.wasKilled) task.facts = { pid: 0, ...task.facts, exitCode: KILLED_STATUS };
  };

  async #launch(controller: TaskController): Promise<undefined> {
    const task = this.#task;
    const fail = (error: unknown): never => {
      task.sandbox.ended();
      throw error;
    };
    const hostname = controller.hostname && (await controller.hostname().catch(fail));
    const sandbox = await this.#connect(hostname);
    task.note("launch");
    try {
      task.facts = { ...(await controller.start(sandbox)), exitCode: 0 };
    } catch (error) {
      fail(error);
    }
    if (task.facts?.lanAddresses) await task.sandbox.setLanAddresses(task.facts.lanAddresses);
    if (task.facts?.warning) this.#deps.log(`${task.label}: Docker warns: ${task.facts.warning}`, "warning");
  }
}
