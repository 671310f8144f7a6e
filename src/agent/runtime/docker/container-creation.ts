/** Creates the container of a task: it pulls the images, provides the volumes and the files, and asks the engine. */

import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Mount } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { recordedIds } from "../../../model/images/service-images.js";
import { isOneOff, toolboxTargetId, VOLUMES_FROM_LABEL } from "../../../model/labels/task-label.js";
import { lanNetworksOf } from "../../../model/network/lan-networks.js";
import { ownerName } from "../../../model/sidecars.js";
import type { OnProgress } from "../../../model/status/task-report.js";
import { ownVolumesOf, withVolumes } from "../../../model/volumes/replica-volumes.js";
import type { Semaphore } from "../../concurrency.js";
import { anonymousVolumesOf, type EngineAnonymousVolume, inheritedLabel } from "../../engine/anonymous-volumes.js";
import type { ContainerFiles } from "../../engine/container-files.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { ignoreGone } from "../../engine/engine-error.js";
import { type EngineInfo, HOST_ROOT } from "../../engine/engine-types.js";
import { engineName } from "../../images/engine-names.js";
import type { ImageStore } from "../../images/image-store.js";
import type { NodeImages } from "../../images/node-images.js";
import { createDirectories } from "../../project-files/volume-folder.js";
import { forTask } from "../../volumes/contract.js";
import { existingVolumes, pinnedDirectories } from "../../volumes/mounted-volume.js";
import type { NodeVolumes } from "../../volumes/node-volumes.js";
import { type Payloads, payloadData, TaskError } from "../contract.js";
import { secretValues } from "../secret-values.js";
import { needsInit } from "./container-attach.js";
import { containerConfig } from "./container-config.js";
import type { ContainerDatabases } from "./container-databases.js";
import { inheritable, mountProblem, withInherited } from "./container-mounts.js";
import type { ContainerProject } from "./container-project.js";
import type { ContainerTask } from "./container-task.js";
import { findTarget, type ToolboxTarget } from "./container-toolbox.js";
import { creationWarning } from "./creation-warnings.js";
import { containerRoot, hasSelinux, labelledMounts } from "./engine-confinement.js";
import { guardedCheck } from "./guarded-check.js";
import { withImageNames } from "./image-names.js";
import type { LogLimits } from "./log-limit.js";
import type { RecentImages } from "./recent-images.js";
import { earlierBuilds } from "./recorded-images.js";
import { databaseMounts, passedVolumes } from "./replica-volumes.js";
import { type NodeSockets, withSocket } from "./socket-mounts.js";

export interface CreationDependencies {
  readonly client: EngineClient;
  readonly containers: EngineContainers;
  readonly images: Pick<ImageStore, "ensure"> & Partial<Pick<NodeImages, "touch">>;
  /** Without it, each task looks up its images. */
  readonly recentImages?: RecentImages;
  /** Without it, containers have the log options of their service and their engine only. */
  readonly logLimits?: LogLimits | undefined;
  /** Returns the engine's description, after the OCI runtime has been told of it. Without it, the engine has Docker's defaults. */
  readonly engine?: () => Promise<EngineInfo>;
  /** Returns why this engine must not be given new containers. */
  readonly problem?: ((engine: EngineInfo) => string | undefined) | undefined;
  readonly creations: Semaphore;
  readonly volumes: NodeVolumes;
  readonly databases: ContainerDatabases;
  /** Without them, a mount of Docker's socket stays as it is. */
  readonly sockets?: NodeSockets;
}

export interface CreatedContainer {
  readonly id: string;
  /** Why the container may fail to run, as the engine has warned. */
  readonly platformNote: string | undefined;
  /** What the engine has said of the task's settings; empty when it has said nothing. */
  readonly warning: string;
}

/** The first release of Docker that writes no /etc/hostname for a container with `NetworkDisabled`. */
const FIRST_WITHOUT_HOSTNAME_FILE = 28;

export class ContainerCreation {
  readonly #task: ContainerTask;
  readonly #files: ContainerFiles;
  readonly #deps: CreationDependencies;
  readonly #payloads: Payloads;
  readonly #project: ContainerProject | undefined;

  constructor(
    task: ContainerTask,
    files: ContainerFiles,
    dependencies: CreationDependencies,
    payloads: Payloads,
    project: ContainerProject | undefined,
  ) {
    this.#task = task;
    this.#files = files;
    this.#deps = dependencies;
    this.#payloads = payloads;
    this.#project = project;
  }

  /** @param signal aborts the pulls @throws TaskError, EngineError */
  async create(signal: AbortSignal, progress: OnProgress): Promise<CreatedContainer> {
    const pullAndCreate = async () => this.#createFrom(await this.#provideImages(signal, progress), signal);
    const first = this.#deps.recentImages?.has(this.#task) ? this.#createFromRecent(signal) : pullAndCreate();
    // Somebody may remove the image before the container is created, as `docker image prune` does.
    return (await first.catch(ignoreGone)) ?? pullAndCreate();
  }

  /** Does what a task needs that starts an earlier container again. That one may still run, so its files stay as they are. @throws TaskError */
  async prepareRestart(): Promise<void> {
    await this.#fitEngine();
    const { spec, task } = this.#task;
    await this.#provideVolumes({ ...spec, mounts: withVolumes(spec.mounts, ownVolumesOf(task)) });
    this.#files.makeFolder();
  }

  /** Writes the files that the container mounts, such as its secrets. They are lost when the host restarts. */
  async makeFiles(): Promise<void> {
    const { payloads, label, network } = this.#task;
    const engine = await this.#deps.engine?.();
    const data = payloadData(payloads, this.#payloads, label);
    const values = secretValues(this.#task.secretVariables, this.#payloads, label, this.#files.runDir);
    await this.#files.make(payloads, data, network === "sandbox", engine && containerRoot(engine), values);
  }

  /** Looks up or pulls the task's images. @returns the names by which the engine has them */
  async #provideImages(signal: AbortSignal, progress: OnProgress): Promise<ReadonlyMap<string, string>> {
    const { client, images, recentImages } = this.#deps;
    const names = new Map(await earlierBuilds(client, this.#task.spec));
    for (const one of this.#task.images) {
      if (!names.has(one.image)) names.set(one.image, await images.ensure(one, signal, progress));
    }
    recentImages?.note(this.#task, names.get(this.#task.spec.image)!);
    return names;
  }

  /** @returns undefined, and leaves no container, when the image's tag does not stand for a recorded build any more */
  async #createFromRecent(signal: AbortSignal): Promise<CreatedContainer | undefined> {
    const { spec } = this.#task;
    this.#deps.images.touch?.([spec.image]);
    const created = await this.#createFrom(new Map([[spec.image, engineName(spec.image)]]), signal);
    const builds = recordedIds(spec, spec.image);
    if (builds.length === 0) return created;
    const { Image: build = "" } = await this.#deps.containers.inspect(created.id);
    if (builds.includes(build)) return created;
    await this.#deps.containers.remove(created.id);
    return undefined;
  }

  async #createFrom(imageNames: ReadonlyMap<string, string>, signal: AbortSignal): Promise<CreatedContainer> {
    signal.throwIfAborted();
    const spec = withImageNames(this.#task.spec, imageNames);
    const healthcheck = await guardedCheck(this.#deps.client, this.#task.spec, spec.image);
    const init = isOneOff(this.#task.task) ? await needsInit(this.#deps.client, spec) : spec.init;
    const mounts = withVolumes(spec.mounts, ownVolumesOf(this.#task.task));
    return this.#deps.creations.run(() => this.#create({ ...spec, mounts, healthcheck, init }));
  }

  async #create(spec: ContainerSpec): Promise<CreatedContainer> {
    const { name, network, task } = this.#task;
    const problem = mountProblem(this.#project?.otherMounts ?? spec.mounts, await this.#deps.client.version());
    if (problem !== undefined) this.#fail(problem);
    const engine = await this.#fitEngine();
    const hasUserNamespace = engine !== undefined && containerRoot(engine) !== HOST_ROOT;
    if (hasUserNamespace && lanNetworksOf(task).length > 0)
      this.#fail("macvlan and ipvlan networks need an engine without userns-remap");
    const held = await this.#provideVolumes(spec);
    await this.makeFiles();
    const mounts = (await this.#project?.prepare(spec.image, held)) ?? held;
    const writesHostname = Number.parseInt(engine?.ServerVersion ?? "", 10) < FIRST_WITHOUT_HOSTNAME_FILE;
    const own = this.#files.mounts(this.#task.payloads, network === "sandbox", spec, !writesHostname);
    const files = this.#project?.withTrees(own) ?? own;
    const shared = ownerName(task.spec) === undefined ? undefined : this.#files.resolvConfPath;
    const labelled = engine && hasSelinux(engine) ? labelledMounts(files, spec.mounts, mounts, shared) : undefined;
    if (labelled?.problem !== undefined) this.#fail(labelled.problem);
    const limited = (await this.#deps.logLimits?.limited(task, spec.image)) ?? task;
    const inherited = inheritable(await this.#earlierVolumes(spec.image), spec.mounts).filter(
      ({ target }) => !files.some(({ Target }) => Target === target),
    );
    const all = withInherited(labelled?.mounts ?? mounts, inherited);
    const taken = [...[...spec.mounts, ...all].map(({ target }) => target), ...files.map(({ Target }) => Target)];
    const ofDatabase = await databaseMounts(this.#deps.client, task, spec, taken);
    const target = await this.#target();
    const config = containerConfig({
      ...this.#task,
      task: limited,
      hasUserNamespace,
      labels: { ...this.#task.labels, ...inheritedLabel(inherited) },
      spec: { ...spec, mounts: [...all, ...ofDatabase] },
      ...(labelled ? { files: [], binds: labelled.binds } : { files }),
      ...(target && { targetId: target.containerId, files: target.files }),
    });
    const { id, platformNote, warnings = [] } = await this.#deps.containers.create(task.id, name, config);
    return { id, platformNote, warning: creationWarning(warnings, task) };
  }

  /** @returns the mounts as the engine gets them @throws TaskError */
  async #provideVolumes(spec: ContainerSpec): Promise<readonly Mount[]> {
    const { name, task, label } = this.#task;
    const user = { taskId: task.id, name };
    await forTask(label, this.#deps.volumes.checkExisting(existingVolumes(task)));
    await forTask(label, createDirectories(this.#deps.volumes, task, spec.mounts));
    await forTask(label, this.#deps.volumes.useDirectories(pinnedDirectories(task)));
    const wanted = this.#deps.sockets ? withSocket(task, spec.mounts, this.#deps.sockets) : spec.mounts;
    return forTask(label, this.#deps.volumes.containerMounts(user, wanted));
  }

  async #fitEngine(): Promise<EngineInfo | undefined> {
    const engine = await this.#deps.engine?.();
    const unfit = engine && this.#deps.problem?.(engine);
    // It is the node's fault and may pass, so the task waits, as it does for an engine that is down.
    if (unfit !== undefined) throw new TaskError(`${this.#task.label}: ${unfit}`, false);
    return engine;
  }

  /** Finds the target of a toolbox. Only a task of this node can be one, whatever a manager asks for. */
  async #target(): Promise<ToolboxTarget | undefined> {
    const taskId = toolboxTargetId(this.#task.task);
    if (!taskId) return undefined;
    const target = await findTarget(this.#deps.containers, this.#files.runDir, taskId);
    return target ?? this.#fail("the task to be debugged is not running");
  }

  /** Lists the anonymous volumes of the task whose data this one continues with. */
  async #earlierVolumes(image: string): Promise<readonly EngineAnonymousVolume[]> {
    const taskId = this.#task.task.annotations?.labels[VOLUMES_FROM_LABEL];
    if (taskId === undefined) return passedVolumes(this.#deps, this.#task.task, image);
    const [id] = await this.#deps.containers.of(taskId);
    const found = id === undefined ? [] : await anonymousVolumesOf(this.#deps.client, id);
    // A prune may have removed that task's container.
    return found.length > 0 ? found : (this.#deps.volumes.guards?.anonymousVolumesOf(taskId) ?? []);
  }

  #fail(reason: string): never {
    throw new TaskError(`${this.#task.label}: ${reason}`, true);
  }
}
