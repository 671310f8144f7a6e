/**
 * The interfaces between the agent and the runtimes that run its tasks: one Executor per runtime (process, container …) and one
 * TaskController per task. Every implementation, including the fakes of the simulations, passes the compliance suite in
 * test/agent/runtime/compliance.
 */
import type { Readable, Writable } from "node:stream";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { GenericResource, PluginDescription, PortConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { TaskPath } from "../../api/generated/tswarm/v1/access.js";
import type { Clock } from "../../async/clock.js";
import type { Reason } from "../../model/status/failure-reasons.js";
import type { EngineProblemKind } from "../../model/status/sentence-facts.js";
import type { Failure } from "../../model/status/task-failure.js";
import type { OnProgress } from "../../model/status/task-report.js";
import type { TaskLogs } from "./task-logs.js";

/** How a task ended. */
export interface TaskExit {
  /** The exit status, or 128 + the signal number. */
  readonly code: number;
  readonly signal?: string;
  /** One line that explains the end to people, for example "out of memory: killed at 64 MiB". */
  readonly message?: string;
  readonly reason?: Reason;
}

/** The sandbox in which a task's processes run. The agent's network code creates it before `start`. */
export interface TaskSandbox {
  /** The path of the network namespace's file. */
  readonly namespacePath: string;
  readonly hostname: string;
  /** The complete text of /etc/resolv.conf inside the sandbox; `hosts` is that of /etc/hosts. */
  readonly resolvConf: string;
  readonly hosts: string;
  /** For a sidecar, the {@link TaskController.resolvConfPath} of its owner, which it gets in place of `resolvConf`. */
  readonly ownerResolvConf?: string;
}

/** What the runtime knows about a task after starting it. */
/** A task's addresses of either family, by the ids of its macvlan and ipvlan networks. */
export type LanAddresses = Readonly<Record<string, readonly string[]>>;

export interface StartedTask {
  /** The task's process id on the host; 0 when the task has already ended. */
  readonly pid: number;
  /** The container's id in its engine; absent for a runtime without containers. */
  readonly containerId?: string;
  /** Host ports that the runtime itself opened for the task; absent where the agent's network code does that. */
  readonly ports?: readonly PortConfig[];
  readonly lanAddresses?: LanAddresses;
  /** True when the task's image declares ports, and the task has no health check that says when it serves. */
  readonly exposesPorts?: boolean;
  /** True when the image declares a TCP port, with or without a health check. */
  readonly declaresTcpPort?: boolean;
  /** What the engine has said of the task's settings, such as that it has discarded a limit. */
  readonly warning?: string;
  /** The files of its project that were not updated, because the application has changed them. */
  readonly conflicts?: readonly string[];
  /** See {@link TaskController.lacksFiles}. */
  readonly lacksFiles?: true;
}

/** An error that says whether a retry can help. */
export class TaskError extends Error {
  override readonly name = "TaskError";
  constructor(
    message: string,
    /** True when this task can never run here (REJECTED), false when a retry may succeed. */
    readonly fatal: boolean,
    /** What the task's report says besides the message. */
    readonly known?: Partial<Failure>,
  ) {
    super(message);
  }
}

/** Says that what was prepared for a task has disappeared before the task started. The task is prepared again. */
export class PreparationLostError extends TaskError {
  constructor(message: string) {
    super(message, false);
  }
}

/** Watches the health of a running task until the monitor is stopped. */
export interface HealthMonitor {
  /** Resolves when the task is healthy for the first time. */
  readonly healthy: Promise<void>;
  /** Resolves when the task is unhealthy for good. */
  readonly unhealthy: Promise<Failure>;
  /** Stops the monitor: it reports nothing more, and a running check is aborted. */
  stop(): void;
}

export interface HealthOptions {
  readonly clock: Clock;
  /** The initial phase: "healthy" for a task that an earlier agent process found healthy. */
  readonly phase: "starting" | "healthy";
  /** Returns how long ago a backup has last frozen the task, or 0 while it does. A check of that time does not count. */
  readonly frozenAgoMs?: (() => number) | undefined;
  /** Called after each check of a task that was never healthy. */
  readonly onNotYetHealthy?: (failure: Failure) => void;
  /**
   * With it, the task is never unhealthy for good, and its checks go on. This is called with the failure when it is
   * unhealthy, and with undefined when it is healthy. A call may repeat the last one.
   */
  readonly onHealth?: ((failure: Failure | undefined) => void) | undefined;
}

export interface TerminalSize {
  readonly rows: number;
  readonly columns: number;
}

/** A further command to run in a running task. */
export interface ExecSpec {
  readonly command: readonly string[];
  /** Variables as "NAME=value" that are added to the task's environment. */
  readonly env: readonly string[];
  /** The command's working folder; empty for that of the task. */
  readonly dir: string;
  /** The user who runs the command; empty for that of the task. */
  readonly user: string;
  /** Whether a command in a container has all capabilities. */
  readonly privileged?: boolean | undefined;
  /** Whether the command reads input from the client; otherwise its standard input is empty. */
  readonly stdin: boolean;
  /** The size of the command's terminal. When absent, the command has no terminal, and its standard error is separate from its output. */
  readonly terminal?: TerminalSize;
}

/** The signal that a command gets where its children are killed before it, so that a shell can trap it and run nothing more. Other programs ignore it. */
export const END_NOTICE = "URG";

export interface ExecSession {
  readonly stdin: Writable;
  /** The command's standard output; with a terminal, everything that the command writes. */
  readonly stdout: Readable;
  readonly stderr: Readable;
  /** Resolves with the exit status, or 128 + the signal number, after both outputs have ended. */
  readonly exit: Promise<number>;
  resize(size: TerminalSize): Promise<void>;
  /** Sends a signal to the command. @param name the signal's name, such as "SIGINT" */
  signal(name: string): Promise<void>;
  /** Ends the session and kills the command with its descendants, for example because the client has disconnected. {@link exit} settles after that. */
  close(): void;
}

/** The resources that a running task uses. CPU time and I/O are counters: rates follow from two samples. */
export interface TaskUsage {
  /** When the sample was taken, in milliseconds of a monotonic clock. */
  readonly atMs: number;
  readonly cpuNanos: number;
  /** The memory in use, without the page cache that can be dropped at once. */
  readonly memoryBytes: number;
  /** The memory limit; 0 when there is none. */
  readonly memoryLimitBytes: number;
  readonly pids: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** A table of a task's processes, with one row for each. */
export interface ProcessTable {
  readonly titles: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** The files that a running task sees, as tar archives. Paths are absolute and clean. Each method throws TaskError, and ends when its signal is aborted. */
export interface TaskArchives {
  find(path: string): Promise<TaskPath>;
  /** Packs a file or a folder, which is the archive's first entry. */
  pack(path: string, send: (data: Buffer) => Promise<void>, signal: AbortSignal): Promise<void>;
  unpack(folder: string, archive: Readable, signal: AbortSignal): Promise<void>;
}

/** A volume without a name, which belongs to its task. */
export interface AnonymousVolume {
  /** Only a container's volume has one. */
  readonly name?: string;
  /** Where the task has it mounted. */
  readonly target: string;
  /** Its folder on the host. */
  readonly path: string;
}

export interface TaskController {
  /**
   * Prepares everything that does not depend on the task's sandbox, such as an image, folders and cgroups, and checks that the task can run
   * here. Each runtime limits how much it does at once.
   * @param signal aborted when the task is no longer wanted: long operations are aborted, and the call rejects
   * @throws TaskError
   */
  prepare(signal: AbortSignal, progress: OnProgress): Promise<void>;
  /** Returns the hostname of a prepared task, where the runtime chooses it. @throws TaskError */
  hostname?(): Promise<string>;
  /** The host's file that is the started task's /etc/resolv.conf. The task can write it, so the agent never reads it. */
  readonly resolvConfPath?: string;
  /** Starts the command in the sandbox, or adopts a task that is already running, as after a restart of the agent. @throws TaskError */
  start(sandbox: TaskSandbox): Promise<StartedTask>;
  /** Whether 0.4.0 or earlier has created the task without the files of its project. */
  lacksFiles?(): boolean;
  /** Starts watching the running task's health; returns undefined when the task has no health check. */
  health?(options: HealthOptions): HealthMonitor | undefined;
  /** Whether any process of the task is running, no matter which agent process started it. */
  isRunning(): Promise<boolean>;
  /** Resolves when the task has ended, also for a task that ended while no agent was running. @throws TaskError when the task left no trace */
  wait(): Promise<TaskExit>;
  /** Sends the stop signal, and SIGKILL after the grace period; resolves when no process of the task is left. */
  shutdown(): Promise<void>;
  /** Whether `shutdown` has sent SIGKILL because the grace period had ended. */
  readonly wasKilled?: boolean;
  /** Whether the task was frozen from outside, as `wait` has last seen it. */
  readonly isFrozen?: boolean;
  /**
   * Does the same as `shutdown`, and spends more effort on making sure that nothing of the task runs or can still start. A runtime whose
   * `shutdown` leaves no doubt needs none.
   */
  ensureEnded?(): Promise<void>;
  /** Whether the task has left data that is not in its mounts yet. `ensureEnded` writes it there, or fails. */
  readonly hasUnsavedData?: boolean;
  /** Sends SIGKILL at once. */
  terminate(): Promise<void>;
  /** Removes everything that belongs to the task: container, cgroup, mounts, files. The task must have ended. */
  remove(): Promise<void>;
  /** Releases the task without touching it: the agent stops, and the task keeps running. */
  detach(): void;
  /**
   * Runs another command in the task's namespaces. A command that does not exist ends with status 127, one that cannot be executed with
   * 126; the reason is written to its standard error.
   * @throws TaskError when the task is not running
   */
  exec?(spec: ExecSpec): Promise<ExecSession>;
  /** Starts another command without input and output, which outlives the agent. @throws TaskError */
  execDetached?(spec: ExecSpec): Promise<void>;
  /** Sends a signal to the task's main process. @throws TaskError when the task is not running */
  signal?(name: string): Promise<void>;
  /** Gives access to the task's files. @throws TaskError when the task is not running */
  archives?(): Promise<TaskArchives>;
  /** Returns the file of a network namespace that the runtime itself has made for the task. @throws TaskError when the task is not running */
  ownNamespace?(): Promise<string | undefined>;
  /** Connects to the input and output of a prepared task's own command, before it starts. Closing the session leaves the task as it is. */
  connect?(spec: ExecSpec): Promise<ExecSession>;
  /** Gives a one-off task its command, and resolves when that has started. @param gone aborted when the caller has disconnected @throws TaskError */
  attach?(spec: ExecSpec, gone: AbortSignal): Promise<ExecSession>;
  /** Reads what the task uses now. @throws TaskError when the task is not running */
  usage?(): Promise<TaskUsage>;
  /** Lists the task's processes. @throws TaskError when the task is not running */
  processes?(): Promise<ProcessTable>;
  /** Lists the anonymous volumes of a running task, including those that its image declares. */
  anonymousVolumes?(): Promise<readonly AnonymousVolume[]>;
}

/** What a node reports about a runtime to the managers. */
export interface RuntimeDescription {
  /** Why no task can start here now, and what to do about it; undefined when tasks can start. */
  readonly problem?: string;
  readonly problemKind?: EngineProblemKind;
  /** Volume and log drivers that tasks of this runtime can use. */
  readonly plugins: readonly PluginDescription[];
  /** The resources that the node's owner has declared to this runtime, such as GPUs. */
  readonly generic?: readonly GenericResource[];
  /** Labels of the node's engine, such as its version. */
  readonly labels: Readonly<Record<string, string>>;
}

/** The secrets and configs that this node received. They are kept in memory only. */
export interface Payloads {
  /**
   * Looks up a secret.
   * @returns the secret's data; undefined when the node has no secret with this id
   */
  secret(id: string): Uint8Array | undefined;
  config(id: string): Uint8Array | undefined;
  /** Whether a manager has sent everything that this node should have since the agent started: what is missing then will not arrive. */
  isComplete(): boolean;
}

export const NO_PAYLOADS: Payloads = { secret: () => undefined, config: () => undefined, isComplete: () => true };

export interface Executor {
  /** The kind of runtime, for example "process". */
  readonly runtime: string;
  /** The output of the runtime's tasks; absent when they have none. */
  readonly logs?: TaskLogs;
  /**
   * Returns the controller of a task.
   * @param payloads the node's secrets and configs, which are read at the time they are needed; default: none
   */
  controller(task: Task, payloads?: Payloads): TaskController;
  /**
   * Returns the ids of all tasks that have resources (containers, cgroups, files) in this runtime, running or not: after a restart, orphaned ones are
   * removed. Resolves once the list is known, which may take long while an engine is unavailable.
   */
  list(): Promise<readonly string[]>;
  /**
   * Calls the listener periodically with the ids of tasks that have resources in this runtime. An engine may create a container for a task that was removed
   * in the meantime, or for an agent that no longer exists.
   * @returns a function that removes the listener
   */
  onTraces?(listener: (taskIds: readonly string[]) => void): () => void;
  /** Whether a task has ended and left something that a later task may continue with, so that only a manager can say that it is an orphan. */
  mayBeContinued?(taskId: string): Promise<boolean>;
  /** Removes all resources of a task that is no longer known, and kills its remaining processes. */
  purge(taskId: string): Promise<void>;
  describe(): RuntimeDescription;
  /** Calls the listener after the result of {@link describe} has changed. @returns a function that removes the listener */
  onChange(listener: () => void): () => void;
}

/** The description of a runtime that is always available and has nothing to report about itself. */
export const PLAIN_RUNTIME: Pick<Executor, "describe" | "onChange"> = {
  describe: () => ({ plugins: [], labels: {} }),
  onChange: () => () => {},
};

/** A task's reference to a secret or config. */
export interface PayloadReference {
  readonly kind: "secret" | "config";
  readonly id: string;
  /** The name that is shown to people. */
  readonly name: string;
}

/**
 * Looks up the data of a task's secrets and configs.
 * @returns the data of the secrets and configs, in the same order
 * @throws TaskError when the node does not have it: fatal when it will not arrive
 */
export function payloadData(
  references: readonly PayloadReference[],
  payloads: Payloads,
  taskLabel: string,
): readonly Uint8Array[] {
  return references.map(({ kind, id, name }) => {
    const data = payloads[kind](id);
    if (data) return data;
    const isComplete = payloads.isComplete();
    const reason = isComplete ? "was not sent to this node" : "is unavailable until this node reaches a manager";
    throw new TaskError(`${taskLabel}: ${kind} ${name} ${reason}`, isComplete);
  });
}

/** A secret or config, as a file that a task sees. */
export interface PayloadFile {
  readonly kind: "secret" | "config";
  readonly id: string;
  /** The name that is shown to people. */
  readonly name: string;
  readonly folder: string;
  /** The path below the folder, or the absolute path of a file of the host that this one replaces. */
  readonly target: string;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}
