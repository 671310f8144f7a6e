/**
 * Holds the addresses of a standalone container on a network, from its start until it has ended for good or is disconnected. The engine starts, stops and
 * removes the container; the controller only reacts.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import { SingleFlight } from "../concurrency.js";
import type { ContainerFiles } from "../engine/container-files.js";
import type { EngineContainers } from "../engine/engine-containers.js";
import { ignoreGone, isStatus } from "../engine/engine-error.js";
import type { ContainerDetails } from "../engine/engine-types.js";
import { type StartedTask, type TaskController, TaskError, type TaskExit } from "../runtime/contract.js";

export interface AttachmentDependencies {
  readonly containers: EngineContainers;
  readonly clock: Clock;
  /** Called before a container gets its addresses. @throws TaskError when the container does not wait for them any more */
  readonly admit: (controller: AttachmentController) => void;
  /** Called with each state of the container that its engine reports. */
  readonly seen?: (container: ContainerDetails) => void;
}

/** A container that has ended keeps its addresses for this long: `docker restart` starts it again at once, and it has the same ones then. */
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
  readonly #released = new AbortController();
  /** When a start of the container last used the addresses, in milliseconds since 1970; 0 when none has under this agent. */
  #usedAtMs = 0;
  /** Whether the container has the addresses, or had them when an earlier agent ended. */
  #isHeld: boolean;
  readonly #exit = new SingleFlight(() => this.#awaitEnd());

  /** @param files those that earlier versions kept for a container */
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

  /** Whether the container can use the addresses. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  async prepare(): Promise<void> {}

  async start(): Promise<StartedTask> {
    this.#deps.admit(this);
    this.#isHeld = true;
    return { pid: 0, containerId: this.containerId };
  }

  /** Keeps the addresses for a start of the container that is under way. */
  async join(): Promise<void> {
    this.#usedAtMs = this.#deps.clock.now();
  }

  /** Ends the attachment, whatever the container does. */
  release(): void {
    this.#isHeld = false;
    this.#released.abort();
  }

  async isRunning(): Promise<boolean> {
    return (await this.#deps.containers.inspect(this.containerId).then(isUp, ignoreGone)) ?? false;
  }

  wait(): Promise<TaskExit> {
    return this.#exit.result();
  }

  async #awaitEnd(): Promise<TaskExit> {
    const { containers, clock, seen } = this.#deps;
    let idle: { readonly finishedAt: string; readonly sinceMs: number } | undefined;
    const hasEnded = (container: ContainerDetails): boolean | number => {
      seen?.(container);
      if (isUp(container)) return false;
      const nowMs = clock.now();
      const { FinishedAt: finishedAt } = container.State;
      if (idle?.finishedAt !== finishedAt) idle = { finishedAt, sinceMs: nowMs };
      const isStarting = this.#usedAtMs > 0 && Date.parse(finishedAt) < this.#usedAtMs;
      const leftMs = (isStarting ? this.#usedAtMs + START_TIMEOUT_MS : idle.sinceMs + RESTART_GRACE_MS) - nowMs;
      if (leftMs > 0) return leftMs;
      this.#isHeld = false;
      return true;
    };
    try {
      await containers.until(
        this.containerId,
        hasEnded,
        AbortSignal.any([this.#detached.signal, this.#released.signal]),
      );
    } catch (error) {
      if (!isStatus(error, 404) && !this.#released.signal.aborted) throw error;
      this.#isHeld = false;
    }
    // The attachment is complete however the program ended: its exit code concerns only the user who started it.
    return { code: 0 };
  }

  /** Called when the cluster ends the attachment. The container belongs to the user who started it, and keeps running. */
  async shutdown(): Promise<void> {
    this.release();
  }

  async terminate(): Promise<void> {
    throw new TaskError(
      "tswarm does not stop a standalone container, which belongs to no service; use docker stop on the container's node",
      true,
    );
  }

  async remove(): Promise<void> {
    await this.#files.remove();
  }

  detach(): void {
    this.#detached.abort();
  }
}

/** Returns whether the container runs, or will by itself: between two attempts of its restart policy it keeps its addresses. */
function isUp({ State: { Running: isRunning, Status: status } }: ContainerDetails): boolean {
  return isRunning || status === "restarting";
}
