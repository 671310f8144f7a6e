/**
 * The executor of the runtime "attachment": its tasks hold networks for containers that users start with `docker run`, and run nothing themselves.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Executor, PLAIN_RUNTIME, TaskError } from "../runtime/contract.js";
import { ContainerFiles } from "../runtime/docker/container-files.js";
import type { EngineContainers } from "../runtime/docker/engine-containers.js";
import type { ContainerDetails } from "../runtime/docker/engine-types.js";
import type { Clock } from "../worker/clock.js";
import { containerOfAttachment } from "./attached-container.js";
import { AttachmentController } from "./attachment-controller.js";
import type { ContainerRecords } from "./container-records.js";

export interface AttachmentExecutorOptions {
  readonly records: ContainerRecords;
  readonly runDir: string;
  readonly containers: EngineContainers;
  readonly clock: Clock;
  /** Called when a container gets its networks. */
  readonly onHeld: (containerId: string) => void;
}

export class AttachmentExecutor implements Executor {
  readonly runtime = "attachment";
  readonly describe = PLAIN_RUNTIME.describe;
  readonly onChange = PLAIN_RUNTIME.onChange;
  readonly #options: AttachmentExecutorOptions;
  /** The newest controller of each container. */
  readonly #controllers = new Map<string, AttachmentController>();

  constructor(options: AttachmentExecutorOptions) {
    this.#options = options;
  }

  controller(task: Task): AttachmentController {
    const { containers, clock } = this.#options;
    const containerId = containerOfAttachment(task) ?? "";
    const controller = new AttachmentController(task, containerId, this.#files(task.id), {
      containers,
      clock,
      admit: () => this.#admit(controller),
      seen: (container) => this.#rename(container),
    });
    if (!this.held(containerId)) this.#controllers.set(containerId, controller);
    return controller;
  }

  /** Returns the controller that holds the networks of a container; undefined when it has none. */
  held(containerId: string): AttachmentController | undefined {
    const controller = this.#controllers.get(containerId);
    return controller?.isHeld ? controller : undefined;
  }

  /** Returns no task: the only files that attachments leave are those of their containers, which the executor for containers finds and removes. */
  async list(): Promise<readonly string[]> {
    return [];
  }

  async purge(taskId: string): Promise<void> {
    await this.#files(taskId).remove();
  }

  /**
   * Makes the controller the owner of its container's networks, and acknowledges the OCI runtime's request.
   * @throws TaskError when the container does not need these networks any more
   */
  #admit(controller: AttachmentController): void {
    const { containerId } = controller;
    const fail = (reason: string): never => {
      throw new TaskError(`container ${containerId.slice(0, 12)} ${reason}`, true);
    };
    if (this.held(containerId)) fail("has its networks already");
    if (!this.#options.records.isAwaited(containerId)) fail("does not wait for its networks any more");
    this.#options.records.answered(containerId);
    this.#controllers.set(containerId, controller);
    this.#options.onHeld(containerId);
  }

  /** The new name of a renamed container resolves from its next start on. */
  #rename({ Id: id, Name: name }: ContainerDetails): void {
    const known = this.#options.records.get(id);
    if (known && name !== `/${known.name}`) this.#options.records.save({ ...known, name: name.replace(/^\//, "") });
  }

  #files(taskId: string): ContainerFiles {
    return new ContainerFiles(this.#options.runDir, taskId);
  }
}
