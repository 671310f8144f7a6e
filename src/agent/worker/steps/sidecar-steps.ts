/** The steps that tie a sidecar to the task in whose sandbox it runs, and that task to its sidecars. */
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ownerName } from "../../../model/sidecars.js";
import type { Failure } from "../../../model/status/task-failure.js";
import { TaskError, type TaskSandbox } from "../../runtime/contract.js";
import { type CallStep, INTERRUPTED, type TaskPart, when } from "../life-step.js";
import type { ManagedTask } from "../managed-task.js";
import { SharedSandbox } from "../shared-sandbox.js";
import type { TaskDependencies } from "../task-dependencies.js";
import type { StepStatus } from "../task-step.js";

const OWNER_POLL_MS = 200;

export class SidecarSteps implements TaskPart {
  readonly #task: ManagedTask;
  readonly #deps: TaskDependencies;
  readonly #shared: SharedSandbox;
  readonly #notYet: (failure: Failure) => void;

  /** @param notYet reports why the task does not start yet */
  constructor(task: ManagedTask, dependencies: TaskDependencies, notYet: (failure: Failure) => void) {
    this.#task = task;
    this.#deps = dependencies;
    this.#notYet = notYet;
    this.#shared = new SharedSandbox(task.current, dependencies.shared ?? new Map(), {
      controller: () => task.controller,
      sandbox: () =>
        task.life.phase === "serving" || task.state === TaskState.RUNNING ? task.sandbox.current : undefined,
      wake: () => task.wake(),
    });
  }

  get isSidecar(): boolean {
    return this.#shared.isSidecar;
  }

  /** An owner is reported to have ended when its sidecars have, so their ends have to be certain. */
  get isExclusive(): boolean {
    return this.isSidecar;
  }

  get isDismissed(): boolean {
    return this.#shared.isDismissed;
  }

  get isOrphaned(): boolean {
    return this.#shared.isOrphaned;
  }

  readonly borrowSandbox = async (): Promise<TaskSandbox> => {
    const sandbox = await this.#shared.borrow();
    if (!sandbox)
      throw new TaskError(
        `${this.#task.label}: cannot start, because the task whose network this task shares has ended`,
        false,
      );
    return sandbox;
  };

  readonly awaitOwner: CallStep = when(
    () => this.isSidecar,
    async ({ change }) => {
      if (await this.#shared.borrow()) return undefined;
      this.#notYet({ kind: "other", detail: `waits for ${ownerName(this.#task.current.spec)} to be ready` });
      await this.#deps.clock.pause(OWNER_POLL_MS, change);
      return INTERRUPTED;
    },
  );

  readonly watchEnd: CallStep = (): undefined => {
    this.#shared.watchEnd();
  };

  /** Stops the sidecars of an owner, or kills a sidecar that has lost its owner. */
  readonly stop: CallStep = async (): Promise<undefined> => {
    await (this.isSidecar ? this.#shared.killIfOrphaned() : this.#shared.stopSidecars());
  };

  beforeEnd(): Promise<void> | undefined {
    return this.#shared.hasSidecars ? this.#shared.killSidecars() : undefined;
  }

  onStatus(status: StepStatus): StepStatus {
    if (status.state >= TaskState.COMPLETE) this.#shared.ended();
    return status;
  }

  forget(): void {
    this.#shared.forget();
  }
}
