/** The steps that run a task's `post_start` and `pre_stop`. */
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { TaskError } from "../../runtime/contract.js";
import { HookRunner } from "../hook-runner.js";
import { INTERRUPTED, type Step, type TaskPart, when } from "../life-step.js";
import type { ManagedTask } from "../managed-task.js";
import type { TaskDependencies } from "../task-dependencies.js";
import type { StepStatus } from "../task-step.js";

export class HookSteps implements TaskPart {
  readonly #task: ManagedTask;
  readonly #hooks: HookRunner;
  readonly #isUrgent: () => boolean;

  /** @param isUrgent says whether the task has to stop without its `pre_stop` */
  constructor(task: ManagedTask, dependencies: TaskDependencies, isUrgent: () => boolean) {
    this.#task = task;
    this.#hooks = new HookRunner(dependencies, () => task.current, task.amend.bind(task));
    this.#isUrgent = isUrgent;
  }

  /** @throws TaskError when the hook has failed, and the task was stopped */
  readonly postStart: Step = when(
    () => this.#hooks.has("post_start"),
    async (call) => {
      const task = this.#task;
      if (task.isUnwanted) return INTERRUPTED;
      const failure = await this.#hooks.run("post_start", call.controller, task.newCancellation());
      if (failure === "") return task.isUnwanted ? INTERRUPTED : undefined;
      await task.stopAsFailed(call);
      task.sandbox.ended();
      throw new TaskError(failure, true);
    },
  );

  /** Begins a `pre_stop` for which the leader waits. A request on the record of an earlier agent may be out of date. */
  readonly answerRequest: Step = ({ controller }): undefined => {
    if (this.#task.life.assignment !== "unconfirmed") this.#hooks.answerRequest(controller);
  };

  readonly preStop: Step = when(
    () => this.#hooks.has("pre_stop") && !this.#isUrgent(),
    async ({ controller }): Promise<undefined> => {
      await this.#hooks.run("pre_stop", controller);
    },
  );

  onStatus(status: StepStatus): StepStatus {
    return status.state === TaskState.SHUTDOWN ? { ...status, err: status.err || this.#hooks.stopFailure } : status;
  }

  detach(): void {
    this.#hooks.detach();
  }
}
