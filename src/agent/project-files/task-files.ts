/** Gives the container of one task the files of its project. See docs/design/deployments.md. */

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { readIfExists } from "../../host/missing-file.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { ONE_OFF_LABEL, OUTDATED_LABEL } from "../../model/labels/task-label.js";
import { mountAt, type ProjectMount, partsOf, placeOf, projectMounts } from "../../model/stacks/project-files.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { bindMount } from "../engine/container-files.js";
import type { EngineClient } from "../engine/engine-client.js";
import type { ContainerMount, RootIds } from "../engine/engine-types.js";
import { type PayloadFile, type Payloads, payloadData } from "../runtime/contract.js";
import { noSuchVolume } from "../volumes/contract.js";
import { isVolume, volumeDraft } from "../volumes/mounted-volume.js";
import type { NodeVolumes } from "../volumes/node-volumes.js";
import { stopHolder } from "../volumes/volume-holder.js";
import { runJob } from "./files-thread.js";
import type { VolumeJob } from "./jobs.js";
import { DELIVERED, PREPARED, stagePath } from "./stage.js";
import { volumeFolder } from "./volume-folder.js";

interface ProjectTask {
  readonly task: Task;
  readonly spec: ContainerSpec;
  readonly name: string;
  readonly label: string;
  readonly payloads: readonly PayloadFile[];
}

export interface ProjectNode {
  readonly client: EngineClient;
  readonly volumes: NodeVolumes;
}

export interface ContainerFacts {
  /** The ids on the host of the container's user, and of its root. */
  readonly user: RootIds;
  readonly root: RootIds;
  /** Whether the engine can mount a part of a volume. */
  readonly hasSubpaths: boolean;
}

/** Its methods throw VolumeError and TaskError. */
export class TaskFiles {
  readonly #of: ProjectTask;
  readonly #node: ProjectNode;
  readonly #payloads: Payloads;
  readonly #stageId: () => string;
  readonly #entries: readonly (ProjectMount & { readonly mount: Mount | undefined })[];

  /** @param stageId returns the task for which the container was created, since it mounts that one's stage */
  constructor(of: ProjectTask, node: ProjectNode, payloads: Payloads, stageId: () => string = () => of.task.id) {
    this.#stageId = stageId;
    this.#of = of;
    this.#node = node;
    this.#payloads = payloads;
    this.#entries = projectMounts(of.spec).map((one) => ({ ...one, mount: mountAt(of.spec.mounts, one.target) }));
  }

  /** The mounts of the read-only files. */
  get trees(): readonly ContainerMount[] {
    return this.#entries.flatMap(({ target, mount }, at) => (mount ? [] : bindMount(this.#path(at), target, true)));
  }

  /** The paths in the container that the project could not update. */
  get conflicts(): readonly string[] {
    return JSON.parse(readIfExists(this.#path(DELIVERED)) ?? "[]");
  }

  /** Replaces the mounts that the engine takes from the stage. */
  withStaged(mounts: readonly Mount[], facts: ContainerFacts): readonly Mount[] {
    return mounts.map((mount) => {
      const { target, readonly } = mount;
      const at = this.#entries.findIndex((one) => one.mount?.target === target && isStaged(one, one.mount, facts));
      return at < 0 ? mount : Mount.fromPartial({ type: MountType.BIND, source: this.#path(at), target, readonly });
    });
  }

  /** Makes what the engine needs to create the container. No volume's files change, since the old task may still run. */
  async prepare(facts: ContainerFacts): Promise<void> {
    const { task, name } = this.#of;
    const trees = this.#entries.map(({ readOnly }) => this.#parts(readOnly));
    // The engine does not know that these are in use, and would prune them.
    const hidden = this.#entries.flatMap(({ mount, ...one }) =>
      mount && isVolume(mount) && isStaged(one, mount, facts) ? volumeDraft(mount) : [],
    );
    await this.#node.volumes.hold({ taskId: task.id, name }, hidden);
    await runJob("prepare", this.#stageId(), trees, facts.user);
  }

  /** Updates the volumes, just before the container starts. */
  async deliver(facts: ContainerFacts): Promise<void> {
    if (existsSync(this.#path(DELIVERED))) return;
    // The stage is lost when the host restarts.
    if (!existsSync(this.#path(PREPARED))) await this.prepare(facts);
    const { spec, payloads } = this.#of;
    const mounts = this.#entries.map(async ({ mount, ...one }) => ({
      target: cleanPath(one.target),
      ...(mount && { volume: await this.#volumeJob(one, mount, facts) }),
    }));
    const others = [
      ...spec.mounts
        .filter((mount) => !this.#entries.some((one) => one.mount === mount))
        .map(({ type, source, target }) => ({ target: cleanPath(target), ...(type === MountType.BIND && { source }) })),
      ...payloads.map(({ folder, target }) => ({ target: resolve(folder, target), isFile: true })),
    ];
    await runJob("deliver", { taskId: this.#stageId(), mounts: await Promise.all(mounts), others });
  }

  /** Frees the memory of a task that has ended, which may stay in the history for long. */
  async retire(): Promise<void> {
    await removeStage(this.#stageId());
    const mayHaveHolder = this.#entries.some(({ mount }) => mount?.volumeOptions?.subpath);
    if (mayHaveHolder) await stopHolder(this.#node.client, this.#of.task.id);
  }

  async #volumeJob(one: ProjectMount, mount: Mount, facts: ContainerFacts): Promise<VolumeJob> {
    const { annotations, serviceAnnotations, serviceId, spec } = this.#of.task;
    const { volume, subpath } = placeOf(one, mount);
    const path = await volumeFolder(this.#node.volumes, volume);
    if (path === undefined) throw noSuchVolume(volume);
    const service = serviceAnnotations?.labels[PRE_START_OF_LABEL] ?? annotations?.labels[ONE_OFF_LABEL] ?? serviceId;
    return {
      path,
      subpath,
      isInPlace: !isVolume(mount),
      sender: `${service} ${one.target}`,
      version: String(spec?.forceUpdate),
      isOutdated: annotations?.labels[OUTDATED_LABEL] !== undefined,
      follow: this.#parts(one.follow),
      once: this.#parts(one.once),
      writer: mount.readonly ? undefined : facts,
      isStaged: isStaged(one, mount, facts),
    };
  }

  #parts(archive: string | undefined): readonly Uint8Array[] | undefined {
    if (archive === undefined) return undefined;
    const secrets = partsOf(archive, this.#of.spec.secrets);
    const references = secrets.map(({ secretId: id, secretName: name }) => ({ kind: "secret" as const, id, name }));
    // The bytes are copied, since a view would send the whole message of assignments to the worker thread.
    return payloadData(references, this.#payloads, this.#of.label).map((data) => new Uint8Array(data));
  }

  #path(entry: string | number): string {
    return stagePath(this.#stageId(), entry);
  }
}

/** @throws VolumeError */
export async function removeStage(taskId: string): Promise<void> {
  if (existsSync(stagePath(taskId))) await runJob("unstage", taskId);
}

function isStaged(one: ProjectMount, mount: Mount, { hasSubpaths }: ContainerFacts): boolean {
  return placeOf(one, mount).subpath !== "" && !(hasSubpaths && isVolume(mount));
}
