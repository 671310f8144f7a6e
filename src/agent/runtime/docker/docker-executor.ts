/** The executor of the runtime "container", which runs tasks on the node's Docker Engine. */

import { join } from "node:path";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { PluginDescription } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { type Clock, systemClock } from "../../../async/clock.js";
import type { Log } from "../../../log/log.js";
import { SOCKET_PLUGIN } from "../../../model/docker/docker-socket.js";
import {
  CREDENTIAL_HELPERS_LABEL,
  ENGINE_LABEL,
  ENGINE_PROBLEM_LABEL,
  ENGINE_UNPROVEN,
  IMAGE_PROBLEM_LABEL,
  NODE_DEVICES_LABEL,
} from "../../../model/labels/node-labels.js";
import {
  CDI_DEVICES,
  IMAGE_VOLUME_DRIVER,
  NODE_LABEL,
  PRIVILEGE_PLUGIN,
  type Privilege,
} from "../../../model/labels/spec-labels.js";
import type { TaskSockets } from "../../../model/nodes/local-sockets.js";
import { hasComposeMeaning } from "../../../model/stacks/compose-meaning.js";
import { containerOf } from "../../../model/workload.js";
import type { CallHandler } from "../../calls/call-handler.js";
import { Semaphore } from "../../concurrency.js";
import { anonymousVolumesOf } from "../../engine/anonymous-volumes.js";
import { ContainerFiles, sandboxesFolder } from "../../engine/container-files.js";
import { ContainerRuns } from "../../engine/container-runs.js";
import { EngineClient } from "../../engine/engine-client.js";
import { EngineContainers, tasksOf } from "../../engine/engine-containers.js";
import { ignoreGone } from "../../engine/engine-error.js";
import { EngineNetworks } from "../../engine/engine-networks.js";
import { type EngineInfo, HOST_ROOT } from "../../engine/engine-types.js";
import { EngineWatch } from "../../engine/engine-watch.js";
import { linkNode, runtimePath } from "../../engine/oci-runtime.js";
import type { ClusterImages } from "../../images/cluster-images.js";
import { type CredentialHelper, CredentialHelpers } from "../../images/credential-helpers.js";
import { EngineImages } from "../../images/engine-images.js";
import { ImageStore } from "../../images/image-store.js";
import { LoopbackAccess, type LoopbackRemedy } from "../../images/loopback-access.js";
import { type ImageCleanUp, NodeImages } from "../../images/node-images.js";
import type { NodeVolumes } from "../../volumes/node-volumes.js";
import { type Executor, NO_PAYLOADS, type Payloads, type RuntimeDescription } from "../contract.js";
import type { TaskLogs } from "../task-logs.js";
import { ContainerController, type ContainerDependencies } from "./container-controller.js";
import { ContainerDatabases } from "./container-databases.js";
import { ContainerLogs } from "./container-logs.js";
import { leaveSharedContainer, removeContainer, removeTraces } from "./container-removal.js";
import { imagesOf, readContainerTask } from "./container-task.js";
import { DeclaredFacts } from "./declared-facts.js";
import { defaultRuntime, followDefaultRuntime } from "./default-runtime.js";
import { containerRoot } from "./engine-confinement.js";
import { enginePlugins, lanPlugins } from "./engine-facts.js";
import { EngineFitness } from "./engine-fitness.js";
import { evidentProblem } from "./engine-problems.js";
import { EngineProof, PROOF_TASK } from "./engine-proof.js";
import { listDevices } from "./host-devices.js";
import { imageFetch, imageLookUp } from "./image-look-up.js";
import { LogLimits } from "./log-limit.js";
import { RecentImages } from "./recent-images.js";
import { RuntimeRepair, type RuntimeRepairOptions } from "./runtime-repair.js";

export interface DockerExecutorOptions {
  readonly socketPath: string;
  readonly nodeId: string;
  readonly stateDir: string;
  /** A folder in memory that must outlive the agent. */
  readonly runDir: string;
  /** Privileges beyond Docker's defaults that the node allows containers to have. */
  readonly allowed: readonly Privilege[];
  readonly volumes: NodeVolumes;
  /** The sockets of the Docker Engine API for containers; undefined on a node that does not serve it. */
  readonly apiSockets?: TaskSockets | undefined;
  /** Called with the id of each container that is removed from the engine. */
  readonly onRemoved?: (containerId: string) => void;
  /** Called when a container that is no task has started, ended or was removed. */
  readonly onOther?: () => void;
  /** The timeout after which an engine that does not answer counts as hung. Default: 10,000. */
  readonly engineTimeoutMs?: number;
  /** The time without data from the registry after which a pull fails. Default: 60,000. */
  readonly pullTimeoutMs?: number;
  readonly clock?: Clock;
  readonly random?: () => number;
  /** Without it, pulls are not recorded and no image is removed. */
  readonly imageCleanUp?: ImageCleanUp;
  /** Without it, the images that the cluster keeps cannot be pulled. */
  readonly clusterImages?: Pick<ClusterImages, "openRegistry">;
  readonly credentialHelpers?: readonly CredentialHelper[] | undefined;
  /** Whether the engine has to run a test container before the node says that it runs containers. */
  readonly needsProof?: boolean;
  /** Without it, a runtime that the engine has lost is only reported. */
  readonly registration?: RuntimeRepairOptions["registration"];
  /** Without it, an engine that refuses the cluster's images is only reported. */
  readonly loopbackRemedy?: () => LoopbackRemedy;
  readonly log: Log;
}

/** The first release of Docker that can mount images. */
const FIRST_WITH_IMAGE_MOUNTS = 28;
/** How many containers are created at once; with more, an engine does not get faster. */
const MAX_CONCURRENT_CREATIONS = 8;
/** How long the start and the end of an agent wait for a test container. */
const PROOF_TIMEOUT_MS = 5000;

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
  readonly #proof: EngineProof;
  readonly #fitness: EngineFitness | undefined;
  readonly #repair: RuntimeRepair;
  readonly #access: LoopbackAccess;
  readonly #listeners = new Set<() => void>();
  readonly #taskListeners = new Set<(taskIds: readonly string[]) => void>();
  /** Tasks that had containers when they were last listed. */
  #seen: ReadonlySet<string> = new Set();
  readonly #declared: DeclaredFacts;

  constructor(options: DockerExecutorOptions) {
    const {
      socketPath,
      nodeId,
      stateDir,
      runDir,
      allowed,
      volumes,
      log,
      engineTimeoutMs = 10_000,
      clock = systemClock,
      random = Math.random,
    } = options;
    this.#options = options;
    this.#client = new EngineClient(socketPath);
    this.#declared = new DeclaredFacts(runDir, log);
    this.#repair = new RuntimeRepair({
      registration: () => options.registration?.(),
      path: runtimePath(stateDir),
      clock,
      onChange: () => this.#changed(),
      log,
    });
    this.#access = new LoopbackAccess({
      client: this.#client,
      remedy: options.loopbackRemedy,
      clock,
      onChange: () => this.#changed(),
      log,
    });
    this.#watch = new EngineWatch({
      client: this.#client,
      label: `${NODE_LABEL}=${nodeId}`,
      engineTimeoutMs,
      clock,
      random,
      onChange: () => this.#changed(),
      onInfo: (info) => {
        followDefaultRuntime(stateDir, defaultRuntime(info));
        this.#declared.observe(info);
        this.#repair.observe(info);
        this.#access.observe(info);
        this.#fitness?.observe(info, this.#watch.backMs);
      },
      onContainers: (containers) => {
        this.#reportTasks(this.containers.runs.tasksIn(tasksOf(containers)));
        // A task may have been reported as ended while the engine was away.
        const { databases } = this.#deps;
        for (const { Id, State } of containers) if (State === "exited") void databases.settle(Id).catch(databases.warn);
      },
      onRemoved: (id) => options.onRemoved?.(id),
      onOther: () => options.onOther?.(),
      log,
    });
    const helpers = new CredentialHelpers(options.credentialHelpers ?? [], join(runDir, "credential-helpers"));
    const { pullTimeoutMs, clusterImages } = options;
    const cluster = clusterImages && { images: clusterImages, access: this.#access };
    const store = new ImageStore(this.#client, log, pullTimeoutMs, stateDir, undefined, cluster, helpers);
    this.images = store;
    this.nodeImages =
      options.imageCleanUp &&
      new NodeImages({
        ...options.imageCleanUp,
        stateDir: options.stateDir,
        store,
        engine: new EngineImages(this.#client),
        clock,
        log,
        info: () => this.engineInfo,
      });
    const containers = new EngineContainers(this.#client, this.#watch, nodeId, clock, new ContainerRuns(stateDir, log));
    const root = async () => containerRoot(await this.#watch.info());
    this.#deps = {
      client: this.#client,
      containers,
      networks: new EngineNetworks(this.#client, log),
      images: this.nodeImages ?? store,
      recentImages: new RecentImages(clock),
      logLimits: new LogLimits(containers, this.#watch, nodeId),
      engine: async () => {
        const info = await this.#watch.info();
        followDefaultRuntime(stateDir, defaultRuntime(info));
        return info;
      },
      problem: (info) => {
        const problem = this.#problem(info);
        return problem === ENGINE_UNPROVEN ? undefined : problem;
      },
      creations: new Semaphore(MAX_CONCURRENT_CREATIONS),
      clock,
      allowed,
      volumes,
      databases: new ContainerDatabases({ client: this.#client, containers, volumes, stateDir, root, log }),
      sockets: { engine: socketPath, api: options.apiSockets },
    };
    this.logs = new ContainerLogs(this.#client, this.#deps.containers);
    const proof = new EngineProof(this.#deps, nodeId, runDir);
    this.#proof = proof;
    if (options.needsProof) {
      const hasContainers = ContainerFiles.areAny(runDir, PROOF_TASK);
      const onChange = () => this.#changed();
      this.#fitness = new EngineFitness({ proof, socketPath, stateDir, runDir, hasContainers, clock, onChange, log });
    }
  }

  /** The containers of the engine, also those that belong to no task. */
  get containers(): EngineContainers {
    return this.#deps.containers;
  }

  get databases(): ContainerDatabases {
    return this.#deps.databases;
  }

  /** The engine's description; undefined while it does not answer. */
  get engineInfo(): EngineInfo | undefined {
    return this.#watch.state.kind === "available" ? this.#watch.state.info : undefined;
  }

  /** The handlers by which the leader resolves tags and fetches images through this engine. */
  get lookUps(): readonly CallHandler[] {
    return [...imageLookUp(this.#client, this.images), imageFetch(this.#client, this.#deps.images)];
  }

  start(): void {
    const { stateDir, runDir, socketPath } = this.#options;
    linkNode(stateDir, sandboxesFolder(runDir), socketPath);
    this.#watch.start();
    this.nodeImages?.start();
  }

  /** Resolves when it is known whether the node runs containers, or when that takes long. */
  async settled(): Promise<void> {
    const isOpen = () => !this.#watch.wasAsked || this.describe().problem === ENGINE_UNPROVEN;
    if (!isOpen()) return;
    let end = () => {};
    const known = new Promise<void>((resolve) => {
      end = this.onChange(() => isOpen() || resolve());
    });
    await this.#atMost(PROOF_TIMEOUT_MS, known);
    end();
  }

  async stop(): Promise<void> {
    this.#repair.stop();
    if (this.#fitness) await this.#atMost(PROOF_TIMEOUT_MS, this.#fitness.stop());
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
    const files = (await ContainerFiles.list(this.#options.runDir)).filter((id) => id !== PROOF_TASK);
    await this.#watch.available();
    const { containers } = this.#deps;
    return containers.runs.tasksIn([...files, ...(await containers.tasks()), ...containers.runs.taskIds]);
  }

  /**
   * Removes all containers of the node.
   * @param stopTasks is called first, when the engine answers
   * @throws Error when the engine does not answer in time; its message says what to do then
   */
  async clear(timeoutMs: number, stopTasks?: () => Promise<void>): Promise<void> {
    if (!(await this.#atMost(timeoutMs, this.#watch.available()))) {
      const { state } = this.#watch;
      const reason = state.kind === "away" ? state.reason : "the Docker Engine is not responding";
      const label = `${NODE_LABEL}=${this.#options.nodeId}`;
      throw new Error(
        `the containers of this node's tasks could not be removed, and may still be on this host; ${reason}; when the engine is back, remove those containers with "docker rm -f"; to list their IDs, run "docker ps -aqf label=${label}"`,
      );
    }
    await stopTasks?.();
    await Promise.all((await this.list()).map((id) => this.purge(id)));
    await this.#proof.clear();
  }

  async mayBeContinued(taskId: string): Promise<boolean> {
    const [id] = await this.containers.of(taskId);
    const found = id === undefined ? undefined : await this.containers.inspect(id).catch(ignoreGone);
    return found?.State.Status === "exited" && hasComposeMeaning(found.Config.Labels ?? undefined);
  }

  async purge(taskId: string): Promise<void> {
    const { containers } = this.#deps;
    const files = this.#files(taskId);
    if (await leaveSharedContainer(this.#deps, taskId, files)) return;
    for (const id of await containers.of(taskId)) {
      await removeContainer(this.#deps, id, await anonymousVolumesOf(this.#client, id));
      await this.#deps.networks?.removeUnused();
    }
    await removeTraces(this.#deps, taskId, files);
  }

  describe(): RuntimeDescription {
    const { state } = this.#watch;
    const { labels: declared, generic } = this.#declared.last;
    const scopes = this.#options.credentialHelpers?.map(({ scope }) => scope).join();
    const labels = { ...declared, ...(scopes && { [CREDENTIAL_HELPERS_LABEL]: scopes }) };
    if (state.kind === "away") {
      return {
        problem: state.reason,
        problemKind: state.hangs ? "hangs" : "other",
        ...(!this.#watch.wasAsked && generic.length > 0 && { generic }),
        plugins: [],
        labels: { ...labels, [ENGINE_PROBLEM_LABEL]: state.reason },
      };
    }
    const { ServerVersion: version, CDISpecDirs: cdiFolders } = state.info;
    const { allowed } = this.#options;
    const problem = this.#problem(state.info);
    const devices = allowed.includes("devices") || allowed.includes("privileged") ? listDevices() : undefined;
    const named = (type: string, names: readonly string[] | null | undefined): PluginDescription[] =>
      (names ?? []).map((name) => ({ type, name }));
    return {
      problem,
      ...(problem && { problemKind: problem === ENGINE_UNPROVEN ? "unproven" : "other" }),
      generic,
      plugins: [
        ...enginePlugins(state.info),
        ...(containerRoot(state.info) === HOST_ROOT ? lanPlugins(state.info) : []),
        ...(Number.parseInt(version, 10) >= FIRST_WITH_IMAGE_MOUNTS ? named("Volume", [IMAGE_VOLUME_DRIVER]) : []),
        ...named(PRIVILEGE_PLUGIN, allowed),
        ...(allowed.includes("devices") && cdiFolders?.length ? named(PRIVILEGE_PLUGIN, [CDI_DEVICES]) : []),
        ...(this.#options.apiSockets ? [SOCKET_PLUGIN] : []),
      ],
      labels: {
        ...labels,
        [ENGINE_LABEL]: `docker ${version}`,
        ...(problem && { [ENGINE_PROBLEM_LABEL]: problem }),
        ...(this.#access.problem && { [IMAGE_PROBLEM_LABEL]: this.#access.problem }),
        ...(devices && { [NODE_DEVICES_LABEL]: devices }),
      },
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

  #problem(info: EngineInfo): string | undefined {
    return this.#repair.problem ?? evidentProblem(info) ?? this.#fitness?.problem;
  }

  #changed(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  /** Waits for some work. @returns false when the time is over first */
  async #atMost(timeoutMs: number, work: Promise<void>): Promise<boolean> {
    const timeout = new AbortController();
    const timedOut = this.#deps.clock.pause(timeoutMs, timeout.signal).then(() => false);
    const isDone = await Promise.race([work.then(() => true), timedOut]);
    timeout.abort();
    return isDone;
  }

  /** Reports only tasks that were listed twice in a row: those are not merely being removed. */
  #reportTasks(taskIds: readonly string[]): void {
    const lasting = taskIds.filter((id) => this.#seen.has(id));
    this.#seen = new Set(taskIds);
    for (const listener of this.#taskListeners) listener(lasting);
  }

  #files(taskId: string): ContainerFiles {
    return new ContainerFiles(this.#options.runDir, taskId, () => this.containers.runs.firstTaskOf(taskId));
  }
}
