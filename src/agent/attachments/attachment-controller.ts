/**
 * Keeps the networks of one container that a user started with `docker run`, from its start until it has ended for good. The engine starts, stops and
 * removes the container; the controller only reacts.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { SingleFlight } from "../concurrency.js";
import {
  type StartedTask,
  type TaskController,
  TaskError,
  type TaskExit,
  type TaskSandbox,
} from "../runtime/contract.js";
import type { ContainerFiles } from "../runtime/docker/container-files.js";
import type { EngineContainers } from "../runtime/docker/engine-containers.js";
import { isStatus } from "../runtime/docker/engine-error.js";
import type { ContainerDetails } from "../runtime/docker/engine-types.js";
import type { Clock } from "../worker/clock.js";

export interface AttachmentDependencies {
  readonly containers: EngineContainers;
  readonly clock: Clock;
  /** Called before a container gets its network. @throws TaskError when the container does not wait for it any more */
  readonly admit: (controller: AttachmentController) => void;
  /** Called with each state of the container that its engine reports. */
  readonly seen: (container: ContainerDetails) => void;
}

/** A container that has ended keeps its networks for this long: `docker restart` starts it again at once, and it has the same addresses then. */
const RESTART_GRACE_MS = 2000;
/**
 * How long the engine may take to start a container once its networks are there. A longer timeout tolerates a slower engine, but holds the addresses of a
 * failed start longer.
 */
const START_TIMEOUT_MS = 20_000;

export class AttachmentController implements TaskController {
  readonly #files: ContainerFiles;
  readonly #deps: AttachmentDependencies;
  readonly #detached = new AbortController();
  /** When the container last got its networks, in milliseconds since 1970; 0 when an earlier agent gave them to it. */
  #attachedAtMs = 0;
  /** Whether the container has its networks, or had them when an earlier agent ended. */
  #isHeld: boolean;
  readonly #exit = new SingleFlight(() => this.#awaitEnd());

  constructor(
    readonly task: Task,
    readonly containerId: string,
    files: ContainerFiles,
    dependencies: AttachmentDependencies,
  ) {
    this.#files = files;
    this.#deps = dependencies;
    this.#isHeld = task.status?.state === TaskState.RUNNING;
  }

  /** Whether the container can start again on the same networks. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  async prepare(): Promise<void> {}

  async start(sandbox: TaskSandbox): Promise<StartedTask> {
    this.#deps.admit(this);
    await this.join(sandbox);
    return { pid: 0, containerId: this.containerId };
  }

  /** Lets the OCI runtime put the container into the sandbox. */
  async join(sandbox: TaskSandbox): Promise<void> {
    this.#isHeld = true;
    this.#attachedAtMs = this.#deps.clock.now();
    await this.#files.make([], [], true);
    await this.#files.join(this.containerId, sandbox);
  }

  async isRunning(): Promise<boolean> {
    try {
      return isUp(await this.#deps.containers.inspect(this.containerId));
    } catch (error) {
      if (isStatus(error, 404)) return false;
      throw error;
    }
  }

  wait(): Promise<TaskExit> {
    return this.#exit.result();
  }

  async #awaitEnd(): Promise<TaskExit> {
    const { containers, clock, seen } = this.#deps;
    let idleSinceMs: number | undefined;
    const hasEnded = (container: ContainerDetails): boolean | number => {
      seen(container);
      if (isUp(container)) {
        idleSinceMs = undefined;
        return false;
      }
      const nowMs = clock.now();
      idleSinceMs ??= nowMs;
      const hasStarted = Date.parse(container.State.StartedAt) >= this.#attachedAtMs;
      const leftMs = (hasStarted ? idleSinceMs + RESTART_GRACE_MS : this.#attachedAtMs + START_TIMEOUT_MS) - nowMs;
      if (leftMs > 0) return leftMs;
      this.#isHeld = false;
      return true;
    };
    try {
      await containers.until(this.containerId, hasEnded, this.#detached.signal);
    } catch (error) {
      if (!isStatus(error, 404)) throw error;
      this.#isHeld = false;
    }
    // The attachment is complete however the program ended: its exit code concerns only the user who started it.
    return { code: 0 };
  }

  /** Called when the cluster ends the attachment. The container belongs to the user who started it, and keeps running without the network. */
  async shutdown(): Promise<void> {
    this.#isHeld = false;
  }

  async terminate(): Promise<void> {
    throw new TaskError("this container was started by hand: stop it with docker", true);
  }

  async remove(): Promise<void> {
    await this.#files.remove();
  }

  detach(): void {
    this.#detached.abort();
  }
}

/** Returns whether the container runs, or will by itself: between two attempts of its restart policy it keeps its networks. */
function isUp({ State: { Running: isRunning, Status: status } }: ContainerDetails): boolean {
  return isRunning || status === "restarting";
}
