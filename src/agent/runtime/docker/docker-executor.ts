/** The executor of the runtime "container", which runs tasks on the node's Docker Engine. */

import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { PluginDescription } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../../../api/log/log.js";
import { ENGINE_LABEL, ENGINE_PROBLEM_LABEL } from "../../../api/node-labels.js";
import { IMAGE_VOLUME_DRIVER, NODE_LABEL, PRIVILEGE_PLUGIN, type Privilege } from "../../../api/spec-labels.js";
import { containerOf } from "../../../model/workload.js";
import type { CallHandler } from "../../access/call-handler.js";
import { Semaphore } from "../../concurrency.js";
import { EngineImages } from "../../images/engine-images.js";
import { type ImageCleanUp, NodeImages } from "../../images/node-images.js";
import type { TaskLogs } from "../../logs/task-logs.js";
import type { NodeVolumes } from "../../volumes/node-volumes.js";
import { type Clock, systemClock } from "../../worker/clock.js";
import { type Executor, NO_PAYLOADS, type Payloads, type RuntimeDescription } from "../contract.js";
import { OCI_RUNTIME } from "./container-config.js";
import { ContainerController, type ContainerDependencies } from "./container-controller.js";
import { ContainerFiles, sandboxesFolder } from "./container-files.js";
import { ContainerLogs } from "./container-logs.js";
import { imagesOf, readContainerTask } from "./container-task.js";
import { EngineClient } from "./engine-client.js";
import { EngineContainers, tasksOf } from "./engine-containers.js";
import { engineResources } from "./engine-resources.js";
import { EngineWatch } from "./engine-watch.js";
import { imageLookUp } from "./image-look-up.js";
import { ImageStore } from "./image-store.js";
import { LogLimits } from "./log-limit.js";
import { linkNode } from "./oci-runtime.js";

export interface DockerExecutorOptions {
  readonly socketPath: string;
  readonly nodeId: string;
  readonly stateDir: string;
  /** A folder in memory that must outlive the agent. */
  readonly runDir: string;
  /** Privileges beyond Docker's defaults that the node allows containers to have. */
  readonly allowed: readonly Privilege[];
  readonly volumes: NodeVolumes;
  /** Called with the id of each container that is removed from the engine. */
  readonly onRemoved?: (containerId: string) => void;
  /** The timeout after which an engine that does not answer counts as hung. Default: 10,000. */
  readonly engineTimeoutMs?: number;
  /** The time without data from the registry after which a pull fails. Default: 60,000. */
  readonly pullTimeoutMs?: number;
  readonly clock?: Clock;
  readonly random?: () => number;
  /** Without it, pulls are not recorded and no image is removed. */
  readonly imageCleanUp?: ImageCleanUp;
  readonly log: Log;
}

/** The first release of Docker that can mount images. */
const FIRST_WITH_IMAGE_MOUNTS = 28;
/** How many containers are created at once; with more, an engine does not get faster. */
const MAX_CONCURRENT_CREATIONS = 8;

export class DockerExecutor implements Executor {
  readonly runtime = "container";
  readonly logs: TaskLogs;
  readonly images: ImageStore;
  /** Records the pulls of tasks, and removes unused images. */
  readonly nodeImages: NodeImages | undefined;
  readonly #client: EngineClient;
  readonly #options: DockerExecutorOptions;
  readonly #watch: EngineWatch;
  readonly #deps: ContainerDependencies;
  readonly #listeners = new Set<() => void>();
  readonly #taskListeners = new Set<(taskIds: readonly string[]) => void>();
  /** Tasks that had containers when they were last listed. */
  #seen: ReadonlySet<string> = new Set();

  constructor(options: DockerExecutorOptions) {
    const {
      socketPath,
      nodeId,
      allowed,
      volumes,
      log,
      engineTimeoutMs = 10_000,
      clock = systemClock,
      random = Math.random,
    } = options;
    this.#options = options;
    this.#client = new EngineClient(socketPath);
    this.#watch = new EngineWatch({
      client: this.#client,
      label: `${NODE_LABEL}=${nodeId}`,
      engineTimeoutMs,
      clock,
      random,
      onChange: () => {
        for (const listener of this.#listeners) listener();
      },
      onContainers: (containers) => this.#reportTasks(tasksOf(containers)),
      onRemoved: (id) => options.onRemoved?.(id),
      log,
    });
    const store = new ImageStore(this.#client, log, options.pullTimeoutMs, options.stateDir);
    this.images = store;
    this.nodeImages =
      options.imageCleanUp &&
      new NodeImages({
        ...options.imageCleanUp,
        ...{ stateDir: options.stateDir, store, engine: new EngineImages(this.#client), clock, log },
        info: () => (this.#watch.state.kind === "available" ? this.#watch.state.info : undefined),
      });
    const containers = new EngineContainers(this.#client, this.#watch, nodeId, clock);
    this.#deps = {
      client: this.#client,
      containers,
      images: this.nodeImages ?? store,
      logLimits: new LogLimits(containers, this.#watch, nodeId),
      creations: new Semaphore(MAX_CONCURRENT_CREATIONS),
      clock,
      allowed,
      volumes,
    };
    this.logs = new ContainerLogs(this.#client, this.#deps.containers);
  }

  /** The containers of the engine, also those that belong to no task. */
  get containers(): EngineContainers {
    return this.#deps.containers;
  }

  /** The handlers by which the leader resolves tags through this engine. */
  get lookUps(): readonly CallHandler[] {
    return imageLookUp(this.#client, this.images);
  }

  start(): void {
    const { stateDir, runDir, socketPath } = this.#options;
    linkNode(stateDir, sandboxesFolder(runDir), socketPath);
    this.#watch.start();
    this.nodeImages?.start();
  }

  async stop(): Promise<void> {
    await this.nodeImages?.stop();
    await this.#watch.stop();
    this.#client.close();
  }

  /** Returns the controller of a task. @throws TaskError for a task that this runtime can never run */
  controller(task: Task, payloads: Payloads = NO_PAYLOADS): ContainerController {
    const facts = readContainerTask(task, this.#options.nodeId);
    return new ContainerController(facts, this.#files(task.id), this.#deps, payloads);
  }

  /** Resolves when the engine has the images of a task that will run here. @throws EngineError */
  async fetchImages(task: Task, signal: AbortSignal): Promise<void> {
    const spec = containerOf(task.spec);
    for (const image of spec ? imagesOf(spec) : []) await this.#deps.images.ensure(image, signal, () => {});
  }

  async list(): Promise<readonly string[]> {
    const files = await ContainerFiles.list(this.#options.runDir);
    await this.#watch.available();
    return [...new Set([...files, ...(await this.#deps.containers.tasks())])];
  }

  /**
   * Removes all containers of the node.
   * @throws Error when the engine does not answer in time; its message says what to do then
   */
  async clear(timeoutMs: number): Promise<void> {
    const timeout = new AbortController();
    const timedOut = this.#deps.clock.pause(timeoutMs, timeout.signal).then(() => true);
    const isUnavailable = await Promise.race([this.#watch.available().then(() => false), timedOut]);
    timeout.abort();
    if (isUnavailable) {
      const { state } = this.#watch;
      const reason = state.kind === "away" ? state.reason : "the Docker Engine does not answer";
      const label = `${NODE_LABEL}=${this.#options.nodeId}`;
      throw new Error(`containers may be left: ${reason}: later, "docker ps -aqf label=${label}" lists them`);
    }
    await Promise.all((await this.list()).map((id) => this.purge(id)));
  }

  async purge(taskId: string): Promise<void> {
    const { containers } = this.#deps;
    for (const id of await containers.of(taskId)) await containers.remove(id);
    await this.#options.volumes.release(taskId);
    await this.#files(taskId).remove();
  }

  describe(): RuntimeDescription {
    const { state } = this.#watch;
    if (state.kind === "away") {
      return { problem: state.reason, plugins: [], labels: { [ENGINE_PROBLEM_LABEL]: state.reason } };
    }
    const { ServerVersion: version, Runtimes: runtimes = {}, Plugins: plugins } = state.info;
    const problem = Object.hasOwn(runtimes, OCI_RUNTIME)
      ? undefined
      : `the Docker Engine does not know the runtime ${OCI_RUNTIME}: run "tswarmd engine-setup"`;
    const named = (type: string, names: readonly string[] | null | undefined): PluginDescription[] =>
      (names ?? []).map((name) => ({ type, name }));
    return {
      problem,
      generic: engineResources(state.info),
      plugins: [
        ...named("Volume", plugins?.Volume),
        ...(Number.parseInt(version, 10) >= FIRST_WITH_IMAGE_MOUNTS ? named("Volume", [IMAGE_VOLUME_DRIVER]) : []),
        ...named("Log", plugins?.Log),
        ...named(PRIVILEGE_PLUGIN, this.#options.allowed),
      ],
      labels: { [ENGINE_LABEL]: `docker ${version}`, ...(problem && { [ENGINE_PROBLEM_LABEL]: problem }) },
    };
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  onTraces(listener: (taskIds: readonly string[]) => void): () => void {
    this.#taskListeners.add(listener);
    return () => this.#taskListeners.delete(listener);
  }

  /** Reports only tasks that were listed twice in a row: those are not merely being removed. */
  #reportTasks(taskIds: readonly string[]): void {
    const lasting = taskIds.filter((id) => this.#seen.has(id));
    this.#seen = new Set(taskIds);
    for (const listener of this.#taskListeners) listener(lasting);
  }

  #files(taskId: string): ContainerFiles {
    return new ContainerFiles(this.#options.runDir, taskId);
  }
}
