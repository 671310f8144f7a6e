/**
 * Says which container is a task's own, and reads its state as that task sees it. A project's replica starts again in
 * the container of an earlier task, which has none from then on.
 */

import type { Clock } from "../../../async/clock.js";
import { OUTSIDE_ENDS } from "../../../model/status/failure-reasons.js";
import { anonymousVolumesOf, type EngineAnonymousVolume } from "../../engine/anonymous-volumes.js";
import type { ContainerFiles } from "../../engine/container-files.js";
import type { ContainerCondition } from "../../engine/engine-containers.js";
import { ignoreGone } from "../../engine/engine-error.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import { removeStage } from "../../project-files/task-files.js";
import { PreparationLostError, TaskError } from "../contract.js";
import type { CreationDependencies } from "./container-creation.js";
import type { ContainerProcess } from "./container-process.js";
import type { ContainerTask } from "./container-task.js";
import { takeEarlier } from "./earlier-container.js";

type Dependencies = Pick<CreationDependencies, "client" | "containers"> & { readonly clock: Clock };

export class OwnContainer {
  /** Undefined until the container has been created or found. */
  id: string | undefined;
  /** Its anonymous volumes, once they are known. */
  anonymous: readonly EngineAnonymousVolume[] | undefined;
  readonly #task: ContainerTask;
  readonly #files: ContainerFiles;
  readonly #deps: Dependencies;
  readonly #process: ContainerProcess;

  constructor(task: ContainerTask, files: ContainerFiles, dependencies: Dependencies, process: ContainerProcess) {
    this.#task = task;
    this.#files = files;
    this.#deps = dependencies;
    this.#process = process;
    this.id = process.containerId;
  }

  /** The task for which the container was created. */
  get firstTaskId(): string {
    return this.#deps.containers.runs.firstTaskOf(this.#task.task.id);
  }

  /** Whether the task has got the container of an earlier one. */
  get isRestart(): boolean {
    return this.firstTaskId !== this.#task.task.id;
  }

  /** Whether a later task has got the container, so that this one has none. */
  get hasPassedOn(): boolean {
    return this.#deps.containers.runs.isOver(this.#task.task.id);
  }

  /** Finds the container, no matter which agent process created it. @returns its id; undefined when there is none */
  async find(): Promise<string | undefined> {
    if (this.hasPassedOn) return undefined;
    this.id ??= (await this.#deps.containers.of(this.#task.task.id))[0];
    return this.id;
  }

  /** Reads the container's state. @returns undefined when there is no container */
  async details(): Promise<ContainerDetails | undefined> {
    const id = await this.find();
    const { containers } = this.#deps;
    const inspected = id === undefined ? undefined : await containers.inspect(id).catch(ignoreGone);
    if (!inspected || this.hasPassedOn) return undefined;
    const found = containers.runs.seenBy(this.#task.task.id, inspected);
    this.#process.observe(found);
    return found;
  }

  /** Reads the container's state. @throws TaskError when there is no container */
  async inspect(): Promise<ContainerDetails> {
    return (await this.details()) ?? this.gone();
  }

  /** Does the same before the start, and takes the replica's earlier container if the task has none yet. */
  async inspectBeforeStart(): Promise<ContainerDetails> {
    if (!(await this.find()) && !this.hasPassedOn && !this.#files.wasStarted())
      this.id = await takeEarlier(this.#deps, this.#task, this.#files.runDir);
    const found = await this.details();
    return found && found.State.Status !== "removing" ? found : this.lost();
  }

  /** Gives an earlier container the task's name, and removes the project's files that were staged for its last run. */
  async prepareAgain(found: ContainerDetails): Promise<void> {
    await removeStage(this.firstTaskId);
    await this.#deps.containers.rename(found, this.#task.name);
  }

  async anonymousVolumes(): Promise<readonly EngineAnonymousVolume[]> {
    const id = await this.find();
    if (id !== undefined) this.anonymous ??= await anonymousVolumesOf(this.#deps.client, id);
    return this.anonymous ?? [];
  }

  /** Waits until the container's state meets a condition. @throws TaskError when there is no container */
  async until(condition: ContainerCondition, signal: AbortSignal): Promise<ContainerDetails> {
    const id = (await this.find()) ?? this.gone();
    const { containers } = this.#deps;
    const isMet: ContainerCondition = (one) =>
      this.hasPassedOn || condition(containers.runs.seenBy(this.#task.task.id, one));
    const found = await containers.until(id, isMet, signal).catch(ignoreGone);
    return found && !this.hasPassedOn ? found : this.gone();
  }

  /** Asks for a new container in place of one that was removed, as by `docker system prune`. A task that may have run never runs again. */
  async lost(): Promise<never> {
    if (this.#files.mayHaveStarted()) this.gone();
    if (this.isRestart) this.#deps.containers.runs.forget(this.#task.task.id);
    else if (this.id !== undefined) await this.#deps.containers.remove(this.id);
    this.id = undefined;
    this.anonymous = undefined;
    throw new PreparationLostError(
      `${this.#task.label}: its container was removed before it started, and is being created again`,
    );
  }

  /** Fails the task, because somebody has removed its container. */
  gone(): never {
    throw new TaskError(`${this.#task.label}: ${OUTSIDE_ENDS.containerRemoved}`, true, { reason: "outside" });
  }
}
