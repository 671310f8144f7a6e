/** Tells from /proc whether a task's container runs, for the times when its engine does not. */
import { readdirSync } from "node:fs";
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { unlessMissing } from "../../../host/missing-file.js";
import type { ContainerFiles, ProcessRecord } from "../../engine/container-files.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import { isAlive, readStat } from "../process/process-identity.js";

/** The start time of a process that had ended before it was recorded. No process has it. */
const NO_START = -1;

export class ContainerProcess {
  readonly #files: ContainerFiles;
  readonly #firstState: TaskState;
  #record: ProcessRecord | undefined;

  /** @param firstState the state in which this agent has found the task */
  constructor(files: ContainerFiles, firstState: TaskState = TaskState.NEW) {
    this.#files = files;
    this.#firstState = firstState;
    this.#record = files.process();
  }

  /** Undefined until an agent has seen, since the host's boot, that the container has started. */
  get containerId(): string | undefined {
    return this.#record?.containerId;
  }

  /** Records the container's first process, once the engine has started it. */
  observe({ Id: containerId, State: { Status: status, Pid: pid } }: ContainerDetails): void {
    if (this.#record || status === "created") return;
    this.#record = { containerId, pid, startTicks: readStat(pid)?.startTicks ?? NO_START };
    this.#files.keepProcess(this.#record);
  }

  /** Whether the process has ended, or was never asked for. False while the outcome of a start is unknown. */
  isAbsent(): boolean {
    if (this.#record) return !isAlive(this.#record) && !hasThreads(this.#record);
    // The files are lost only with a reboot. Agents of early releases left no mark of a start in them.
    return !this.#files.areThere() || (this.#firstState < TaskState.STARTING && !this.#files.mayHaveStarted());
  }
}

/** A process whose main thread has exited looks like a zombie, although its other threads run. */
function hasThreads({ pid, startTicks }: ProcessRecord): boolean {
  if (readStat(pid)?.startTicks !== startTicks) return false;
  return (unlessMissing(() => readdirSync(`/proc/${pid}/task`), "ESRCH") ?? []).length > 1;
}
