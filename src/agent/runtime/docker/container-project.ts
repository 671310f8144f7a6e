/** Fits the files of a task's project to its engine and its image. */
import type { Mount } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { mountAt, projectMounts } from "../../../model/stacks/project-files.js";
import { type ContainerMount, type EngineInfo, HOST_ROOT } from "../../engine/engine-types.js";
import { type ContainerFacts, type ProjectNode, TaskFiles } from "../../project-files/task-files.js";
import { forTask } from "../../volumes/contract.js";
import { type Payloads, TaskError } from "../contract.js";
import { hasSubpaths } from "./container-mounts.js";
import type { ContainerTask } from "./container-task.js";
import { containerUser } from "./container-user.js";
import { containerRoot } from "./engine-confinement.js";

interface Node extends ProjectNode {
  readonly engine?: () => Promise<EngineInfo>;
}

export class ContainerProject {
  readonly files: TaskFiles;
  readonly #task: ContainerTask;
  readonly #node: Node;
  #facts: ContainerFacts | undefined;

  constructor(task: ContainerTask, node: Node, payloads: Payloads, stageId: () => string) {
    this.files = new TaskFiles(task, node, payloads, stageId);
    this.#task = task;
    this.#node = node;
  }

  /** The mounts whose options the engine itself has to support. */
  get otherMounts(): readonly Mount[] {
    const { spec } = this.#task;
    const own = projectMounts(spec).map(({ target }) => mountAt(spec.mounts, target));
    return spec.mounts.filter((mount) => !own.includes(mount));
  }

  /** Adds the read-only files to the agent's. Like any mount, they take the place of one such as /etc/hosts. */
  withTrees(files: readonly ContainerMount[]): readonly ContainerMount[] {
    const { trees } = this.files;
    return [...files.filter(({ Target }) => !trees.some((tree) => tree.Target === Target)), ...trees];
  }

  /** @returns the mounts as the engine gets them @throws TaskError, EngineError */
  async prepare(image: string, mounts: readonly Mount[]): Promise<readonly Mount[]> {
    this.#facts = await this.#observe(image);
    await forTask(this.#task.label, this.files.prepare(this.#facts));
    return this.files.withStaged(mounts, this.#facts);
  }

  /** @param image that of a container which an earlier agent has created @throws TaskError, EngineError */
  async deliver(image = this.#task.spec.image): Promise<void> {
    this.#facts ??= await this.#observe(image);
    await forTask(this.#task.label, this.files.deliver(this.#facts));
  }

  async #observe(image: string): Promise<ContainerFacts> {
    const { client, engine } = this.#node;
    const root = engine ? containerRoot(await engine()) : HOST_ROOT;
    const { uid, gid } = await containerUser(client, { ...this.#task.spec, image }, (reason) => {
      throw new TaskError(`${this.#task.label}: ${reason}`, true);
    });
    const user = { uid: root.uid + uid, gid: root.gid + gid };
    return { root, user, hasSubpaths: hasSubpaths(await client.version()) };
  }
}
