/** Runs one task as a process on the host's files, in a sandbox of its own. */

import { closeSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { within } from "../../../async/timeout.js";
import { OUTSIDE_ENDS, type Reason } from "../../../model/status/failure-reasons.js";
import type { Gate, Semaphore } from "../../concurrency.js";
import { type HealthCheck, HealthWatch } from "../../health/health-watch.js";
import { SETUP_PATH } from "../../shell.js";
import type { NodeVolumes } from "../../volumes/node-volumes.js";
import {
  type AnonymousVolume,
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
import { describeExit, describeStop, LOST_SUPERVISOR_STATUS, parseSignal } from "../exit-status.js";
import { secretValues } from "../secret-values.js";
import { type CgroupPlan, planCgroups } from "./cgroup-plan.js";
import { taskEnvironment } from "./environment.js";
import { processArchives } from "./exec/process-archives.js";
import { TaskCommands } from "./exec/task-commands.js";
import type { ForkServer } from "./fork-server.js";
import { checkHost, type HostFacts, readUserNames } from "./host-check.js";
import { initScript, type LaunchFacts, probeScript, runScript, setupScript } from "./launch-scripts.js";
import type { Launcher } from "./launcher.js";
import type { Lifeline } from "./lifeline.js";
import { OWN_FILES } from "./mount-targets.js";
import { readNamespaceMounts } from "./namespace-mounts.js";
import { PAYLOADS, PayloadFeed, payloadLines } from "./payload-files.js";
import { PROBE_REQUESTS, PROBE_RESPONSES } from "./probe-response.js";
import { ProcessHealth } from "./process-health.js";
import { signalProcess } from "./process-identity.js";
import { listProcesses } from "./process-list.js";
import type { ProcessTask } from "./process-task.js";
import { sandboxFstab } from "./sandbox-mounts.js";
import type { Supervision } from "./supervision.js";
import { countOutOfMemoryKills, createCgroups, taskPids } from "./task-cgroup.js";
import { LIFELINE } from "./task-files.js";
import { isAnonymous, volumeSetup } from "./task-mounts.js";
import { cgroupLines, STOP_SCRIPT, stopScript, UNIT_SCRIPT, unitScript } from "./task-unit.js";
import { readUsage } from "./task-usage.js";
import { TaskVolumes } from "./task-volumes.js";

/** The timeout for setting up a sandbox. It is generous for the sake of busy hosts, and equals TimeoutStartSec of a task's unit. */
const SETUP_DEADLINE_MS = 30_000;
/** How long the result of checking the host is valid: the host is not expected to change between preparing a task and starting it at once. */
const HOST_FACTS_TTL_MS = 1000;

/** What starts a task: the agent itself, or systemd if the task becomes a unit. */
export interface TaskStarters {
  readonly direct: Launcher;
  readonly systemd: ForkServer;
  /** Whether the agent runs in a sandbox: everything that must be outside of it is then started by systemd. */
  readonly isConfined: boolean;
  /** Files, cgroups and processes are created only within this gate, which the executor closes when it stops. Default: none. */
  readonly creations?: Gate;
}

export class ProcessController implements TaskController {
  wasKilled = false;
  readonly #task: ProcessTask;
  readonly #supervision: Supervision;
  readonly #cgroups: CgroupPlan;
  readonly #starters: TaskStarters;
  readonly #payloads: Payloads;
  readonly #preparations: Semaphore;
  readonly #commands: TaskCommands;
  readonly #volumes: TaskVolumes;
  #host: { readonly facts: HostFacts; readonly seenAtMs: number } | undefined;

  /**
   * Creates the controller, and plans the task's cgroups.
   * @throws TaskError when a limit cannot be enforced on this node
   */
  constructor(
    task: ProcessTask,
    supervision: Supervision,
    starters: TaskStarters,
    payloads: Payloads,
    preparations: Semaphore,
    volumes: NodeVolumes,
  ) {
    this.#task = task;
    this.#volumes = new TaskVolumes(task, volumes);
    this.#preparations = preparations;
    this.#payloads = payloads;
    this.#starters = starters;
    this.#supervision = supervision;
    this.#cgroups = planCgroups(
      supervision.hierarchies,
      supervision.place.cgroup,
      task.limits,
      (reason) => this.#fail(reason),
      task.health !== undefined,
    );
    const { systemd: starter, isConfined } = starters;
    this.#commands = new TaskCommands({ task, supervision, cgroups: this.#cgroups, starter, isConfined });
  }

  health(options: HealthOptions): HealthMonitor | undefined {
    const check = this.healthCheck();
    return check && new HealthWatch(check, options);
  }

  /** Returns the task's health check, which runs whenever the caller asks for it. */
  healthCheck(): HealthCheck | undefined {
    const { health, label } = this.#task;
    const { probes } = this.#cgroups;
    return health && probes ? new ProcessHealth(health.times, this.#supervision.files, probes, label) : undefined;
  }

  get resolvConfPath(): string {
    return this.#supervision.files.path("resolv.conf");
  }

  async prepare(): Promise<void> {
    // Volumes are mounted before a slot is taken: a driver may take long, and tasks without volumes must not wait for that.
    await this.#volumes.mounts();
    await this.#preparations.run(() => this.#prepare());
  }

  async #prepare(): Promise<void> {
    await this.#checkHost();
    this.#payloadData();
    await this.#creating(() => this.#createPlace());
  }

  /** Creates the task's files, and then its cgroups: whoever cleans up finds the cgroups by the files. This is idempotent. */
  async #createPlace(): Promise<void> {
    await this.#supervision.files.make();
    const fifos = [
      LIFELINE,
      ...(this.#task.health ? [PROBE_REQUESTS, PROBE_RESPONSES] : []),
      ...(this.#task.files.length > 0 ? [PAYLOADS] : []),
    ];
    for (const name of fifos) this.#supervision.files.makeFifo(name);
    // systemd creates the cgroup of a unit, and the set-up creates the task's in it.
    if (!this.#supervision.place.unit) await createCgroups(this.#cgroups, this.#task.label);
  }

  #creating(work: () => Promise<void>): Promise<void> {
    return this.#starters.creations?.run(work) ?? work();
  }

  async start(sandbox: TaskSandbox): Promise<StartedTask> {
    const { files } = this.#supervision;
    if (!this.#supervision.lifeline() && files.supervisor() === undefined) await this.#launch(sandbox);
    else await this.#adopt();
    return { pid: this.#supervision.command()?.pid ?? files.supervisor()?.pid ?? 0 };
  }

  async isRunning(): Promise<boolean> {
    return this.#supervision.lifeline()?.hasEnded === false;
  }

  async anonymousVolumes(): Promise<readonly AnonymousVolume[]> {
    if (!this.#task.mounts.some(isAnonymous) || !(await this.isRunning())) return [];
    return (await this.#volumes.mounts()).filter(isAnonymous).map(({ source, target }) => ({ path: source, target }));
  }

  async wait(): Promise<TaskExit> {
    const { files } = this.#supervision;
    const lifeline = this.#supervision.lifeline();
    if (lifeline) {
      // Earlier releases let systemd start a unit again. Such a start may be waiting for secrets that nobody sends.
      if (files.addStartGuard()) this.#hangUpPayloads();
      await this.#commands.endOthers();
      await lifeline.ended;
    }
    // The kernel closes the supervisor's lifeline before it kills the rest of the namespace, and a process in a system call ends only after it.
    await this.#supervision.kill();
    if (!lifeline && files.supervisor() === undefined) {
      this.#fail(files.isFromBeforeBoot() ? OUTSIDE_ENDS.hostRestarted : OUTSIDE_ENDS.processGone, "outside");
    }
    this.#volumes.letGo();
    const status = files.exitStatus() ?? LOST_SUPERVISOR_STATUS;
    const stoppedBy = files.stoppedBy();
    if (stoppedBy) return describeStop(status, stoppedBy);
    const kills = files.outOfMemoryKills() ?? countOutOfMemoryKills(this.#cgroups);
    return describeExit(status, kills, this.#task.limits.memoryBytes);
  }

  async shutdown(): Promise<void> {
    const lifeline = this.#supervision.lifeline();
    const command = this.#supervision.command();
    if (lifeline && command && signalProcess(command, this.#task.stopSignal)) {
      this.wasKilled = !(await within(
        this.#task.stopGraceMs,
        lifeline.ended.then(() => true),
      ));
    }
    await this.terminate();
  }

  async terminate(): Promise<void> {
    await this.#supervision.kill();
    this.#volumes.letGo();
  }

  async remove(): Promise<void> {
    await this.#supervision.remove(() => this.#volumes.release());
  }

  detach(): void {
    this.#supervision.release();
  }

  exec(spec: ExecSpec): Promise<ExecSession> {
    return this.#commands.start(spec);
  }

  async archives(): Promise<TaskArchives> {
    return processArchives((spec) => this.exec(spec), this.#task.label);
  }

  async usage(): Promise<TaskUsage> {
    this.#checkRunning();
    return readUsage(this.#cgroups, this.#task.limits.memoryBytes);
  }

  async signal(name: string): Promise<void> {
    this.#checkRunning();
    const [command, signal] = [this.#supervision.command(), parseSignal(name)];
    if (!command || !signal || !signalProcess(command, signal))
      throw new TaskError(`${this.#task.label}: cannot send ${name} to its process`, true);
  }

  async processes(): Promise<ProcessTable> {
    this.#checkRunning();
    const shells = ` ./init ${this.#task.label}.${this.#task.id}`;
    return listProcesses(taskPids(this.#cgroups), readUserNames(), (command) => command.endsWith(shells));
  }

  #checkRunning(): void {
    if (!this.#supervision.runningSupervisor())
      throw new TaskError(`${this.#task.label}: the task is not running`, true);
  }

  async #checkHost(): Promise<HostFacts> {
    const now = performance.now();
    if (!this.#host || now - this.#host.seenAtMs > HOST_FACTS_TTL_MS) {
      const task = { ...this.#task, mounts: await this.#volumes.mounts() };
      this.#host = { facts: await checkHost(task, (reason) => this.#fail(reason)), seenAtMs: now };
    }
    return this.#host.facts;
  }

  #payloadData(): readonly Uint8Array[] {
    return payloadData(this.#task.files, this.#payloads, this.#task.label);
  }

  /** Adopts a task that another agent process started, or this one earlier. */
  async #adopt(): Promise<void> {
    const lifeline = this.#supervision.lifeline();
    if (!lifeline) return;
    if (this.#supervision.files.startedPid() === undefined) {
      // No agent continues to send what an earlier one did not finish: the set-up notices this, and fails.
      this.#hangUpPayloads();
      await this.#awaitStarted(lifeline);
    } else this.#supervision.dismissLauncher();
  }

  #hangUpPayloads(): void {
    if (this.#task.files.length > 0) PayloadFeed.hangUp(this.#supervision.files.path(PAYLOADS));
  }

  async #launch(sandbox: TaskSandbox): Promise<void> {
    const { files } = this.#supervision;
    await this.#volumes.checkRivals();
    // A task may have waited long for its start, and somebody may have cleaned up the host in the meantime.
    const { account, mountTargets } = await this.#checkHost();
    const data = this.#payloadData();
    // The files are lost after a restart of the host. If somebody has removed them instead, an earlier start may still run.
    if (!existsSync(files.lifeline)) await this.#supervision.kill();
    await this.#creating(() => this.#createPlace());
    const values = secretValues(this.#task.secretVariables, this.#payloads, this.#task.label, files.folder);
    const { unit, unitCgroup } = this.#supervision.place;
    const volumes = volumeSetup(await this.#volumes.mounts(), files.folder);
    const facts: LaunchFacts = {
      name: `${this.#task.label}.${this.#task.id}`,
      hostname: sandbox.hostname,
      // With cgroup version 2, the counter exists if there is a limit.
      ...(unit && this.#task.limits.memoryBytes > 0 ? { outOfMemoryCounter: this.#cgroups.outOfMemoryCounter } : {}),
      makeCgroups: unit ? cgroupLines(this.#cgroups) : [],
      joinFirst: this.#cgroups.joinFirst,
      joinLast: this.#cgroups.joinLast,
      unmount: readNamespaceMounts(sandbox.namespacePath),
      account,
      boundingSet: this.#task.boundingSet,
      limitOptions: this.#task.limitOptions,
      payloads: payloadLines(
        this.#task.files,
        data.map(({ length }) => length),
      ),
      volumes: volumes.lines,
      env: taskEnvironment(new Map([...this.#task.env, ...values]), sandbox.hostname, account.home),
      dir: this.#task.dir,
      command: this.#task.command,
      ...(this.#task.health && this.#cgroups.probes
        ? { probe: { command: this.#task.health.command, join: join(this.#cgroups.probes, "cgroup.procs") } }
        : {}),
    };
    const bound = OWN_FILES.map((name) => ({ source: files.path(name), target: mountTargets[name] }));
    files.write({
      ...(unit && unitCgroup ? this.#unitFiles(unit, unitCgroup, sandbox) : {}),
      "resolv.conf": sandbox.resolvConf,
      hosts: sandbox.hosts,
      hostname: `${sandbox.hostname}\n`,
      fstab: sandboxFstab(bound, existsSync, readFileSync("/proc/filesystems", "utf8"), volumes.mounts),
      setup: setupScript(facts),
      init: initScript(facts),
      run: runScript(facts),
      ...(facts.probe ? { probe: probeScript(facts) } : {}),
    });
    if (values.size > 0) files.keepSecretValues(values);
    const feed = data.length > 0 ? new PayloadFeed(files.path(PAYLOADS), data) : undefined;
    try {
      await this.#launchSetup(facts.name, sandbox);
    } finally {
      feed?.close();
    }
  }

  async #launchSetup(name: string, sandbox: TaskSandbox): Promise<void> {
    const { files, place } = this.#supervision;
    const { unit } = place;
    const fd = this.#supervision.openLifeline();
    try {
      await this.#creating(() =>
        unit
          ? this.#starters.systemd.startUnit(unit, name, files.path(UNIT_SCRIPT), this.#task.stopGraceMs)
          : this.#starters.direct.startTask(this.#task.label, files, sandbox.namespacePath),
      );
    } catch (error) {
      this.#supervision.release();
      throw error;
    } finally {
      closeSync(fd);
    }
    const lifeline = this.#supervision.lifeline();
    if (lifeline) await this.#awaitStarted(lifeline);
    else this.#setupFailed();
  }

  #unitFiles(unit: string, cgroup: string, { namespacePath }: TaskSandbox): Readonly<Record<string, string>> {
    const { files, hierarchies } = this.#supervision;
    return {
      unit: `${unit} ${cgroup}\n`,
      [STOP_SCRIPT]: stopScript(this.#task.stopSignal, SETUP_PATH),
      [UNIT_SCRIPT]: unitScript({
        hierarchies,
        cgroup,
        folder: files.folder,
        outputFolder: files.outputFolder,
        namespacePath,
        path: SETUP_PATH,
      }),
    };
  }

  async #awaitStarted(lifeline: Lifeline): Promise<void> {
    const setUp = Promise.race([lifeline.started.then(() => "started"), lifeline.ended.then(() => "ended")]);
    const outcome = await within(SETUP_DEADLINE_MS, setUp);
    if (outcome === undefined) throw new TaskError(`${this.#task.label}: timed out setting up the sandbox`, false);
    if (outcome === "ended") this.#setupFailed();
    this.#supervision.dismissLauncher();
  }

  #setupFailed(): never {
    const messages = this.#supervision.files.setupMessages() || "its supervisor exited without reporting a status";
    this.#fail(`cannot set up the task's sandbox: ${messages}`);
  }

  /** Releases the volumes and throws a fatal error: no process of the task is running, or will be. */
  #fail(text: string, reason?: Reason): never {
    this.#volumes.letGo();
    throw new TaskError(`${this.#task.label}: ${text}`, true, { reason });
  }
}
