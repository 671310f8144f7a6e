/** Runs one task as a container of the node's Docker Engine, in the sandbox that the agent created for it. */

import { totalmem } from "node:os";
import type { Clock } from "../../../async/clock.js";
import { abortable } from "../../../async/timeout.js";
import { isSocketMount } from "../../../model/docker/docker-socket.js";
import type { Privilege } from "../../../model/labels/spec-labels.js";
import { toolboxTargetId } from "../../../model/labels/task-label.js";
import { lanNetworksOf } from "../../../model/network/lan-networks.js";
import { readHostPrivileges, wantedPrivileges } from "../../../model/privileges/host-privileges.js";
import { hasComposeMeaning } from "../../../model/stacks/compose-meaning.js";
import { hasProjectFiles } from "../../../model/stacks/project-files.js";
import { type KnownReason, OUTSIDE_ENDS } from "../../../model/status/failure-reasons.js";
import type { OnProgress } from "../../../model/status/task-report.js";
import { servedVolumes } from "../../../model/volumes/standalone-containers.js";
import { SingleFlight } from "../../concurrency.js";
import { anonymousVolumes, anonymousVolumesOf, type EngineAnonymousVolume } from "../../engine/anonymous-volumes.js";
import type { ContainerFiles } from "../../engine/container-files.js";
import type { ContainerCondition } from "../../engine/engine-containers.js";
import { EngineError, ignoreGone, isStatus, NO_ANSWER } from "../../engine/engine-error.js";
import { addressesOn, type EngineNetworks } from "../../engine/engine-networks.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import { isHostShuttingDown } from "../../host-shutdown.js";
import { forTask } from "../../volumes/contract.js";
import {
  type ExecSession,
  type ExecSpec,
  type HealthMonitor,
  type HealthOptions,
  type Payloads,
  type ProcessTable,
  payloadData,
  type StartedTask,
  type TaskArchives,
  type TaskController,
  TaskError,
  type TaskExit,
  type TaskSandbox,
  type TaskUsage,
} from "../contract.js";
import { containerArchives } from "./container-archives.js";
import { attachToContainer } from "./container-attach.js";
import { hostPorts } from "./container-config.js";
import { ContainerCreation, type CreationDependencies } from "./container-creation.js";
import { execDetached, execInContainer } from "./container-exec.js";
import { containerExit, startFailure } from "./container-exit.js";
import { ContainerHealthMonitor } from "./container-health.js";
import { ContainerProcess } from "./container-process.js";
import { ContainerProject } from "./container-project.js";
import { leaveSharedContainer, removeContainer, removeTraces } from "./container-removal.js";
import { killStrays } from "./container-strays.js";
import { type ContainerTask, runsOnce } from "./container-task.js";
import { ToolboxProcesses } from "./container-toolbox.js";
import { type EngineStats, usageOf } from "./container-usage.js";
import { findEarlier } from "./earlier-container.js";
import { OwnContainer } from "./own-container.js";
import { missesFiles, takeOverDatabase } from "./replica-volumes.js";
import { killEarlierCommands, listedCommand } from "./running-commands.js";
import { type ExitSource, HOST_RESTARTED, unreportedExit } from "./unreported-exit.js";

export interface ContainerDependencies extends CreationDependencies {
  /** Without it, no task can be on a macvlan or ipvlan network. */
  readonly networks?: EngineNetworks;
  readonly clock: Clock;
  /** Privileges beyond Docker's defaults that this node allows containers to have. */
  readonly allowed: readonly Privilege[];
}

/** A single shared error, because creating one for each task is costly. */
const WAIT_OVER = new Error("the container's end is no longer awaited");

export class ContainerController implements TaskController {
  wasKilled = false;
  isFrozen = false;
  readonly #task: ContainerTask;
  readonly #files: ContainerFiles;
  readonly #deps: ContainerDependencies;
  readonly #payloads: Payloads;
  readonly #process: ContainerProcess;
  readonly #container: OwnContainer;
  readonly #project: ContainerProject | undefined;
  readonly #creation: ContainerCreation;
  readonly #toolbox: ToolboxProcesses | undefined;
  readonly #detached = new AbortController();
  /** True while the container is as this controller created it: its state need not be read from the engine. */
  #isNew = false;
  /** Why the container may fail to run, as the engine warned when it was created. */
  #platformNote: string | undefined;
  readonly #exit = new SingleFlight(() => this.#awaitEnd());
  /** True once this controller has told the container to stop. */
  #isStopping = false;
  /** True once a request to start the container has got no answer: the engine may perform it at any later time. */
  #mayStartLate = false;
  /** True once the container is known to have exited, which stays true if the engine stops next. */
  #hasExited = false;
  /** What cannot change once the container has started; undefined until {@link start} has seen that. */
  #settings: { readonly stopSignal: string | undefined; readonly hasHealthCheck: boolean } | undefined;

  constructor(task: ContainerTask, files: ContainerFiles, dependencies: ContainerDependencies, payloads: Payloads) {
    this.#task = task;
    this.#files = files;
    this.#deps = dependencies;
    this.#payloads = payloads;
    this.#process = new ContainerProcess(files, task.task.status?.state);
    this.#container = new OwnContainer(task, files, dependencies, this.#process);
    const stageId = () => this.#container.firstTaskId;
    this.#project = hasProjectFiles(task.spec)
      ? new ContainerProject(task, dependencies, payloads, stageId)
      : undefined;
    this.#creation = new ContainerCreation(task, files, dependencies, payloads, this.#project);
    const targetId = toolboxTargetId(task.task);
    this.#toolbox = targetId ? new ToolboxProcesses(dependencies.containers, task.task.id, targetId) : undefined;
  }

  get resolvConfPath(): string {
    return this.#files.resolvConfPath;
  }

  get hasUnsavedData(): boolean {
    return this.#container.id !== undefined && this.#deps.databases.isUnfinished(this.#container.id);
  }

  async prepare(signal: AbortSignal, progress: OnProgress): Promise<void> {
    this.#checkPrivileges();
    // Missing secrets and configs are reported before the image is pulled, because they may arrive sooner than the image.
    payloadData(this.#task.payloads, this.#payloads, this.#task.label);
    await this.#withTaskErrors(async () => {
      if (await this.#container.find()) return;
      if (await findEarlier(this.#deps.containers, this.#task)) return this.#creation.prepareRestart();
      const { id, platformNote, warning } = await this.#creation.create(signal, progress);
      this.#container.id = id;
      this.#isNew = true;
      this.#platformNote = platformNote;
      if (warning !== "") this.#files.keepWarning(warning);
    });
  }

  async hostname(): Promise<string> {
    if (this.#isNew) return this.#task.spec.hostname || this.#container.id!.slice(0, 12);
    return this.#withTaskErrors(async () => (await this.#container.inspectBeforeStart()).Config.Hostname);
  }

  async start(sandbox: TaskSandbox): Promise<StartedTask> {
    return this.#withTaskErrors(async () => {
      const found = this.#isNew ? undefined : await this.#container.inspectBeforeStart();
      const hostname = found?.Config.Hostname ?? (await this.hostname());
      this.#isNew = false;
      // Another agent process started it, or this one did so earlier; if it has ended, `wait` reports how.
      if (found && found.State.Status !== "created") return this.#started(found);
      if (isHostShuttingDown()) this.#fail(OUTSIDE_ENDS.hostShuttingDown, false, { reason: "outside" });
      const rival =
        (await forTask(this.#task.label, this.#deps.volumes.rivalOf(servedVolumes(this.#task.task)))) ??
        (await this.#deps.volumes.projects?.twinOf(this.#task.task));
      if (rival) this.#fail(rival, false, { reason: "rival-container" });
      if (!this.#container.isRestart && (await missesFiles(this.#deps, this.#task.task, this.#container.id!)))
        return this.#container.lost();
      // The files are lost if the host was restarted since the container was created.
      if (!this.#files.areThere() || this.#container.isRestart) await this.#creation.makeFiles();
      if (found && this.#container.isRestart) await this.#container.prepareAgain(found);
      else await takeOverDatabase(this.#deps, this.#task.task, this.#container.id!);
      await this.#project?.deliver(found?.Image);
      const id = this.#container.id!;
      if (this.#task.network === "sandbox") {
        if (this.#task.spec.mounts.some(isSocketMount)) this.#files.showId(id);
        await this.#files.join(id, withHostname(sandbox, hostname));
      }
      await this.#deps.databases.beforeStart(id, this.#task).catch(ignoreGone);
      this.#files.offerVariables(id);
      this.#files.setStarted(true);
      await this.#startOnNetworks(id).catch((error: unknown) => {
        this.#mayStartLate ||= isStatus(error, NO_ANSWER);
        // 409 means that the container is being removed.
        if (this.#mayStartLate || !isStatus(error, 404, 409)) throw error;
        this.#files.setStarted(false);
        return this.#container.lost();
      });
      return this.#started(await this.#container.inspect());
    });
  }

  /** A container that 0.4.0 or earlier has created has the parts of a project's archives mounted like other secrets. */
  lacksFiles(): boolean {
    return this.#project !== undefined && this.#files.hasMoreThan(this.#task.payloads);
  }

  health(options: HealthOptions): HealthMonitor | undefined {
    if (this.#task.spec.healthcheck?.test[0] === "NONE" || this.#settings?.hasHealthCheck === false) return undefined;
    const source = {
      until: (condition: ContainerCondition, signal: AbortSignal) => this.#container.until(condition, signal),
      exec: (spec: ExecSpec) => this.exec(spec),
      mayForgetChecks: () => this.#deps.containers.mayForgetChecks,
      startInterval: this.#task.spec.healthcheck?.startInterval,
    };
    return new ContainerHealthMonitor(source, options);
  }

  async isRunning(): Promise<boolean> {
    if (this.#isOverWithoutEngine()) return false;
    return (await this.#container.details())?.State.Running ?? false;
  }

  wait(): Promise<TaskExit> {
    return this.#exit.result();
  }

  async shutdown(): Promise<void> {
    const { containers, databases, clock } = this.#deps;
    if (this.#container.hasPassedOn || this.#isOverWithoutEngine()) return;
    // The image may define a stop signal of its own.
    let stopSignal = this.#settings?.stopSignal;
    if (!this.#isAwaited) {
      const found = await this.#container.details();
      if (!found) return;
      // The container is removed, so that a start that the engine has not performed yet finds nothing to start.
      if (found.State.Status === "created")
        return this.#container.isRestart ? this.#files.withdrawStart() : containers.remove(found.Id);
      if (!found.State.Running) return;
      stopSignal = found.Config.StopSignal;
    }
    // A toolbox has no grace period, and a shell ignores the stop signal.
    if (this.#toolbox) return this.terminate();
    this.#isStopping = true;
    await containers.kill(this.#container.id!, stopSignal || "SIGTERM");
    const grace = new AbortController();
    void clock.pause(this.#task.stopGraceMs, grace.signal).then(() => grace.abort());
    const hasExited = await this.#ended(AbortSignal.any([grace.signal, this.#detached.signal]));
    grace.abort();
    this.#detached.signal.throwIfAborted();
    this.wasKilled = !hasExited;
    if (!hasExited) await this.terminate();
    await databases.settle(this.#container.id!).catch(databases.warn);
  }

  async ensureEnded(): Promise<void> {
    if (this.#container.hasPassedOn) return;
    if (!this.#hasExited) await this.shutdown();
    const isOver = this.#isOverWithoutEngine();
    const id = isOver ? this.#container.id : await this.#container.find();
    if (id === undefined) return;
    await killStrays(id, this.#task.label);
    await this.#deps.databases.settle(id);
    if (!isOver) await this.#releaseNetworks();
    // An engine also starts a container that has exited. In a sandbox the OCI runtime refuses that, so such a container keeps its logs.
    if (this.#mayStartLate && this.#task.network !== "sandbox")
      await removeContainer(this.#deps, id, await this.anonymousVolumes(), this.#task.task);
  }

  async terminate(): Promise<void> {
    if (this.#container.hasPassedOn) return;
    if (this.#deps.containers.isEngineAway && this.#container.id !== undefined) {
      this.#isStopping = true;
      await killStrays(this.#container.id, this.#task.label);
    }
    if (this.#isOverWithoutEngine()) return;
    const id = await this.#container.find();
    if (id === undefined) return;
    this.#isStopping = true;
    await this.#toolbox?.avoidOrphans();
    await this.#deps.containers.kill(id, "SIGKILL");
    await this.#ended(this.#detached.signal);
  }

  async remove(): Promise<void> {
    const { containers, client } = this.#deps;
    const taskId = this.#task.task.id;
    if (await leaveSharedContainer(this.#deps, taskId, this.#files)) return;
    const id = this.#container.id ?? (await containers.of(taskId))[0];
    const volumes = this.#container.anonymous ?? (id === undefined ? [] : await anonymousVolumesOf(client, id));
    if (id !== undefined) await removeContainer(this.#deps, id, volumes, this.#task.task);
    if (id !== undefined && this.#mayStartLate) await killStrays(id, this.#task.label);
    await this.#releaseNetworks();
    await removeTraces(this.#deps, taskId, this.#files);
  }

  detach(): void {
    this.#detached.abort();
  }

  async exec(spec: ExecSpec): Promise<ExecSession> {
    if (spec.privileged) this.#checkPrivileges();
    return this.#whileRunning((id, firstPid) =>
      execInContainer(this.#deps.client, id, spec, (root) => listedCommand(this.#files.commandsFolder, root, firstPid)),
    );
  }

  async execDetached(spec: ExecSpec): Promise<void> {
    await this.#whileRunning((id) => execDetached(this.#deps.client, id, spec));
  }

  async signal(name: string): Promise<void> {
    await this.#whileRunning((id) => this.#deps.containers.kill(id, name));
  }

  async archives(): Promise<TaskArchives> {
    return this.#whileRunning(async (id) => containerArchives(this.#deps.client, id, this.#task));
  }

  async ownNamespace(): Promise<string | undefined> {
    return this.#withTaskErrors(async () => (await this.#container.inspect()).NetworkSettings?.SandboxKey);
  }

  async connect(spec: ExecSpec): Promise<ExecSession> {
    return this.#withTaskErrors(async () => {
      const session = await attachToContainer(
        this.#deps,
        (await this.#container.find()) ?? this.#container.gone(),
        spec,
      );
      return this.#toolbox?.guarded(session) ?? session;
    });
  }

  async usage(): Promise<TaskUsage> {
    const query = { stream: "0", "one-shot": "1" };
    return this.#whileRunning(async (id) => {
      const stats = await this.#deps.client.json<EngineStats>({ path: `/containers/${id}/stats`, query });
      return usageOf(stats, this.#deps.clock.steady(), totalmem());
    });
  }

  async processes(): Promise<ProcessTable> {
    return this.#whileRunning(async (id) => {
      type Table = { readonly Titles: readonly string[]; readonly Processes: readonly (readonly string[])[] | null };
      const { Titles: titles, Processes: rows } = await this.#deps.client.json<Table>({
        path: `/containers/${id}/top`,
      });
      return { titles, rows: rows ?? [] };
    });
  }

  anonymousVolumes(): Promise<readonly EngineAnonymousVolume[]> {
    return this.#container.anonymousVolumes();
  }

  /** Whether the container has started, and {@link wait} has yet to see its end. */
  get #isAwaited(): boolean {
    return this.#settings !== undefined && !this.#hasExited;
  }

  /** Whether the engine cannot be asked, and need not be, because the container has no process. */
  #isOverWithoutEngine(): boolean {
    return this.#deps.containers.isEngineAway && this.#process.isAbsent();
  }

  async #whileRunning<Result>(work: (id: string, firstPid: number) => Promise<Result>): Promise<Result> {
    return this.#withTaskErrors(async () => {
      const { Id: id, State: state } = await this.#container.inspect();
      if (!state.Running) this.#fail("its container is not running");
      return work(id, state.Pid);
    });
  }

  async #startOnNetworks(id: string): Promise<void> {
    const { containers, networks } = this.#deps;
    const lans = lanNetworksOf(this.#task.task);
    const start = () => containers.start(id);
    await (networks && lans.length > 0 ? networks.startOn(lans, id, start, this.#container.isRestart) : start());
  }

  async #releaseNetworks(): Promise<void> {
    if (lanNetworksOf(this.#task.task).length > 0) await this.#deps.networks?.removeUnused();
  }

  #checkPrivileges(): void {
    const refused = wantedPrivileges(readHostPrivileges(this.#task.spec.labels)).find(
      (one) => !this.#deps.allowed.includes(one),
    );
    if (refused === undefined) return;
    const what = refused === "privileged" ? "privileged containers" : `containers with host ${refused}`;
    this.#fail(`this node does not allow ${what}; start the node's tswarmd with --allow ${refused}`);
  }

  #started(found: ContainerDetails): StartedTask {
    const { Id: containerId, State: state } = found;
    if (state.Status !== "created") {
      this.#settings = { stopSignal: found.Config.StopSignal, hasHealthCheck: Boolean(state.Health) };
      this.#container.anonymous ??= anonymousVolumes(found);
    }
    const ports = this.#task.network === "bridge" ? { ports: hostPorts(this.#task.task, found) } : {};
    const lans = lanNetworksOf(this.#task.task);
    const declared = Object.keys(found.Config.ExposedPorts ?? {});
    const exposesPorts = !state.Health && declared.length > 0;
    const warning = this.#files.warning();
    return {
      containerId,
      pid: state.Pid,
      ...ports,
      ...(lans.length > 0 && { lanAddresses: addressesOn(lans, found) }),
      ...(exposesPorts && { exposesPorts }),
      ...(declared.some((port) => port.endsWith("/tcp")) && { declaresTcpPort: true }),
      ...(warning && { warning }),
      ...(this.#project && { conflicts: this.#project.files.conflicts }),
    };
  }

  async #awaitEnd(): Promise<TaskExit> {
    const { containers, databases } = this.#deps;
    if (this.#isOverWithoutEngine() && !this.#files.areThere()) return HOST_RESTARTED;
    void killEarlierCommands(this.#files.commandsFolder).catch(() => {});
    const hasEnded = ({ State: { Running: isRunning, Status: status } }: ContainerDetails) => {
      this.isFrozen = status === "paused";
      return !isRunning && status !== "created";
    };
    if (this.#container.id !== undefined) void databases.adopt(this.#container.id, this.#task).catch(databases.warn);
    const found = await this.#untilEnd(hasEnded, this.#detached.signal);
    this.#hasExited = true;
    // What fails here is done before the task's end is reported, and before anything else gets the database.
    await databases.settle(this.#container.id!).catch(databases.warn);
    // What fails here is done when the task is removed.
    if (!this.#container.hasPassedOn) void this.#project?.files.retire().catch(() => {});
    if ("code" in found) return found;
    void this.#releaseNetworks();
    const by = this.#isStopping ? "itself" : await containers.whoEnded(found);
    // The engine does not see a signal that systemd sends, and under Compose a server that exits with 0 would stay away.
    const { task } = this.#task;
    const mayBeServer = by === "itself" && !runsOnce(task) && hasComposeMeaning(task.serviceAnnotations?.labels);
    const cause = (by === "somebody" || mayBeServer) && isHostShuttingDown() ? "host" : by;
    const exit = containerExit(found.State, this.#task.memoryLimitBytes, cause, this.#isStopping);
    return exit.code === 0 || this.#platformNote === undefined ? exit : { message: this.#platformNote, ...exit };
  }

  /** Waits for the container's end. @returns false when the signal was aborted first */
  async #ended(signal: AbortSignal): Promise<boolean> {
    try {
      if (this.#isAwaited) await abortable(this.wait(), signal);
      else await this.#untilEnd(({ State: { Running: isRunning } }) => !isRunning, signal);
      return true;
    } catch (error) {
      if (signal.aborted) return false;
      // A container that somebody removes while it is being stopped has ended.
      if (error instanceof TaskError) return true;
      throw error;
    }
  }

  /** Waits for the engine to report the container's end. @returns its report, or the exit if none has come */
  async #untilEnd(hasEnded: ContainerCondition, signal: AbortSignal): Promise<ContainerDetails | TaskExit> {
    const over = new AbortController();
    const either = AbortSignal.any([signal, over.signal]);
    const source: ExitSource = {
      ...this.#deps,
      isProcessAbsent: () => this.#process.containerId !== undefined && this.#process.isAbsent(),
      needsStatus: () => runsOnce(this.#task.task) && !this.#isStopping,
    };
    try {
      return await Promise.race([this.#container.until(hasEnded, either), unreportedExit(source, either)]);
    } finally {
      over.abort(WAIT_OVER);
    }
  }

  /** Converts errors of the engine into a TaskError that names the task and says whether a retry can help. */
  async #withTaskErrors<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      const why = this.#platformNote && !error.isTemporary ? `${this.#platformNote}: ` : "";
      this.#fail(why + startFailure(error.message), !error.isTemporary, error.known);
    }
  }

  #fail(text: string, fatal = true, known?: KnownReason): never {
    throw new TaskError(`${this.#task.label}: ${text}`, fatal, known);
  }
}

/** A sidecar has a host name of its own, which stands for the addresses of its owner's. */
function withHostname(sandbox: TaskSandbox, hostname: string): TaskSandbox {
  if (hostname === sandbox.hostname) return sandbox;
  const lines = sandbox.hosts.split("\n");
  const hosts = lines.map((line) => (line.endsWith(`\t${sandbox.hostname}`) ? `${line} ${hostname}` : line)).join("\n");
  return { ...sandbox, hostname, hosts };
}
