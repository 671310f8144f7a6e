/** The executor of the runtime "attachment": its tasks hold addresses for standalone containers, and run nothing themselves. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Clock } from "../../async/clock.js";
import { ContainerFiles } from "../engine/container-files.js";
import type { EngineContainers } from "../engine/engine-containers.js";
import { type Executor, PLAIN_RUNTIME, TaskError } from "../runtime/contract.js";
import { containerOfAttachment } from "./attached-container.js";
import { AttachmentController } from "./attachment-controller.js";
import type { ContainerRecords } from "./container-records.js";

export interface AttachmentExecutorOptions {
  readonly records: ContainerRecords;
  readonly runDir: string;
  readonly containers: EngineContainers;
  readonly clock: Clock;
  /** Returns whether a container waits for addresses; by default, whether its OCI runtime does. */
  readonly isAwaited?: (containerId: string) => boolean;
  /** Called when a container gets addresses. */
  readonly onHeld: (containerId: string) => void;
}

export class AttachmentExecutor implements Executor {
  readonly runtime = "attachment";
  readonly describe = PLAIN_RUNTIME.describe;
  readonly onChange = PLAIN_RUNTIME.onChange;
  readonly #options: AttachmentExecutorOptions;
  /** The controllers by task id. */
  readonly #controllers = new Map<string, AttachmentController>();

  constructor(options: AttachmentExecutorOptions) {
    this.#options = options;
  }

  controller(task: Task): AttachmentController {
    const { containers, clock } = this.#options;
    const containerId = containerOfAttachment(task) ?? "";
    const admit = () => this.#admit(containerId);
    const controller =
      this.#controllers.get(task.id) ??
      new AttachmentController(task, containerId, this.#files(task.id), { containers, clock, admit });
    this.#controllers.set(task.id, controller);
    return controller;
  }

  /** Returns the controllers that hold addresses for a container, the oldest first. */
  holding(containerId: string): readonly AttachmentController[] {
    return [...this.#controllers.values()].filter((one) => one.containerId === containerId && one.isHeld);
  }

  /** Returns the first of {@link holding}. */
  held(containerId: string): AttachmentController | undefined {
    return this.holding(containerId)[0];
  }

  /** Forgets the controllers of all other tasks. */
  keepOnly(taskIds: ReadonlySet<string>): void {
    for (const id of this.#controllers.keys()) if (!taskIds.has(id)) this.#controllers.delete(id);
  }

  /** Returns no task: the only files that attachments leave are those of their containers, which the executor for containers finds and removes. */
  async list(): Promise<readonly string[]> {
    return [];
  }

  async purge(taskId: string): Promise<void> {
    await this.#files(taskId).remove();
  }

  /** @throws TaskError when the container does not need addresses any more */
  #admit(containerId: string): void {
    const { records, onHeld, isAwaited = (id) => records.isAwaited(id) } = this.#options;
    if (!isAwaited(containerId)) {
      throw new TaskError(
        `container ${containerId.slice(0, 12)} was not attached to its networks, because the container is no longer waiting for them (its start has ended or was cancelled); if the container is not running, start it again`,
        true,
      );
    }
    onHeld(containerId);
  }

  #files(taskId: string): ContainerFiles {
    return new ContainerFiles(this.#options.runDir, taskId);
  }
}
