/** The executor of the runtime "process", which runs tasks as processes of the host. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { CgroupHierarchy } from "../../../host/cgroup-hierarchies.js";
import type { Log } from "../../../log/log.js";
import { Gate, Semaphore } from "../../concurrency.js";
import { isUnitProcess } from "../../daemon-unit.js";
import { FileLogs } from "../../logs/file-logs.js";
import { OutputRecorder } from "../../logs/output-recorder.js";
import { forTask } from "../../volumes/contract.js";
import { NodeVolumes } from "../../volumes/node-volumes.js";
import { type Executor, NO_PAYLOADS, type Payloads, PLAIN_RUNTIME } from "../contract.js";
import { type ChoosePlacement, placementChooser } from "./cgroup-placement.js";
import { ForkServer } from "./fork-server.js";
import { Launcher } from "./launcher.js";
import { MountGuard } from "./mount-guard.js";
import { DirectMountRepair, SystemdMountRepair } from "./mount-repair.js";
import { OutputTrimmer } from "./output-trimmer.js";
import { ProcessController } from "./process-controller.js";
import { readProcessTask } from "./process-task.js";
import { Supervision } from "./supervision.js";
import { readHierarchies } from "./task-cgroup.js";
import { listTaskFolders, TaskFiles, type TaskFolders } from "./task-files.js";

export interface ProcessExecutorOptions {
  /** The folder in whose subfolder `tasks` the output of tasks is kept. */
  readonly stateDir: string;
  /** The folder in whose subfolder `tasks` supervisors read and write their files. It must outlive the agent. Default: the same as stateDir. */
  readonly runDir?: string;
  readonly nodeId: string;
  /** The node's volumes. Default: those in its state folder. */
  readonly volumes?: NodeVolumes;
  readonly log: Log;
  /**
   * Whether systemd starts tasks, each as a unit of its own, which is needed if the agent runs in a sandbox. Default: true if systemd
   * started the agent.
   */
  readonly units?: boolean;
  /** How much of a task's newest output is kept, each for stdout and stderr. */
  readonly keptOutputBytes?: number;
}

/** The limit on tasks that are prepared at once, so that a burst of them does not fill the thread pool's queue with work on folders and cgroups. */
const MAX_CONCURRENT_PREPARATIONS = 16;
/** The output that is kept for each stream by default. It trades history (some 100,000 lines of 80 bytes) against the disk space of a node with many tasks. */
const DEFAULT_KEPT_OUTPUT_BYTES = 8 * 1024 * 1024;

export class ProcessExecutor implements Executor {
  readonly runtime = "process";
  readonly describe = PLAIN_RUNTIME.describe;
  readonly onChange = PLAIN_RUNTIME.onChange;
  /** How much of a task's newest output is kept, each for stdout and stderr. */
  readonly keptOutputBytes: number;
  readonly logs: FileLogs;
  readonly #folders: TaskFolders;
  readonly #choosePlacement: ChoosePlacement;
  readonly #hierarchies: readonly CgroupHierarchy[];
  readonly #trimmer: OutputTrimmer;
  readonly #guard: MountGuard;
  readonly #starter: ForkServer;
  readonly #launcher = new Launcher();
  readonly #preparations = new Semaphore(MAX_CONCURRENT_PREPARATIONS);
  readonly #creations = new Gate();
  readonly #isConfined: boolean;
  readonly #volumes: NodeVolumes;

  constructor(options: ProcessExecutorOptions) {
    this.#volumes = options.volumes ?? new NodeVolumes(options);
    const state = join(options.stateDir, "tasks");
    this.#folders = { state, run: options.runDir === undefined ? state : join(options.runDir, "tasks") };
    const units = options.units ?? isUnitProcess();
    this.#isConfined = units;
    const initCgroups = units ? readFileSync("/proc/1/cgroup", "utf8") : undefined;
    this.#choosePlacement = placementChooser(join("tswarm", options.nodeId.slice(0, 8)), initCgroups);
    this.#hierarchies = readHierarchies();
    this.#starter = new ForkServer(options.log);
    this.#guard = new MountGuard(
      () => this.#supervisions(),
      units
        ? new SystemdMountRepair(options.runDir ?? options.stateDir, this.#starter)
        : new DirectMountRepair(this.#starter),
      options.log,
    );
    this.keptOutputBytes = options.keptOutputBytes ?? DEFAULT_KEPT_OUTPUT_BYTES;
    this.#trimmer = new OutputTrimmer(() => this.#outputs(), this.keptOutputBytes, options.log);
    this.logs = new FileLogs(new OutputRecorder({ folder: state, keptBytes: this.keptOutputBytes, log: options.log }));
  }

  /** Starts trimming output files, and guarding the mounts of the tasks' own files in /etc. */
  start(): void {
    this.#trimmer.start();
    this.#guard.start();
  }

  /** Once this resolves, no controller creates anything on the host any more, so {@link list} is complete for whoever cleans up next. */
  async stop(): Promise<void> {
    await this.#creations.close();
    await this.#guard.stop();
    await this.#trimmer.stop();
    this.#starter.stop();
    this.#launcher.stop();
  }

  /** Returns the controller of a task. @throws TaskError for a task that this runtime can never run */
  controller(task: Task, payloads: Payloads = NO_PAYLOADS): ProcessController {
    const facts = readProcessTask(task);
    const starters = {
      systemd: this.#starter,
      direct: this.#launcher,
      isConfined: this.#isConfined,
      creations: this.#creations,
    };
    const supervision = this.#supervision(task.id, facts.label);
    return new ProcessController(facts, supervision, starters, payloads, this.#preparations, this.#volumes);
  }

  async list(): Promise<readonly string[]> {
    return await listTaskFolders(this.#folders);
  }

  async purge(taskId: string): Promise<void> {
    await this.#supervision(taskId, taskId).remove(() => forTask(taskId, this.#volumes.release(taskId)));
  }

  /** The folder that contains a folder for the output of each task. */
  get outputFolder(): string {
    return this.#folders.state;
  }

  /** Returns the paths of a task's output files. See {@link OutputTrimmer} for how much of them is kept. */
  outputPaths(taskId: string): { readonly stdout: string; readonly stderr: string } {
    return new TaskFiles(this.#folders, taskId);
  }

  #supervision(taskId: string, label: string): Supervision {
    return new Supervision(this.#folders, this.#choosePlacement, taskId, label, this.#hierarchies, this.#starter);
  }

  async #supervisions(): Promise<readonly Supervision[]> {
    return (await this.list()).map((id) => this.#supervision(id, id));
  }

  async #outputs(): Promise<readonly string[]> {
    const ids = await this.list();
    return ids.map((id) => this.outputPaths(id)).flatMap(({ stdout, stderr }) => [stdout, stderr]);
  }
}
