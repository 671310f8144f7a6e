/** Serves one subscription on this node: the output of the tasks that it selects is merged into one order and published. */
import type {
  LogMessage,
  LogSelector,
  LogSubscriptionOptions,
  SubscriptionMessage,
} from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { compareTimes, nanosOf } from "../../api/time.js";
import { linesOfTail, notice, outputStreams, TAIL_ALL } from "../../model/logs/log-protocol.js";
import { OrderedMerge } from "../../model/logs/ordered-merge.js";
import type { LogSource, TaskLogs } from "../runtime/task-logs.js";
import type { LogPublisher } from "./log-publisher.js";

export interface LogSubscriptionDependencies {
  readonly nodeId: string;
  /** Returns the tasks of this node, with the status that it gives them. */
  readonly tasks: () => readonly Task[];
  /** Returns the logs of the runtime that runs the task. */
  readonly logsOf: (task: Task) => TaskLogs;
  readonly publisher: LogPublisher;
}

/** The target size of a published batch. It amortises the cost of a gRPC message, yet keeps small what the manager buffers for each node. */
const BATCH_BYTES = 16 * 1024;
/** The number of lines that are taken between two checks of the batch's size. It is small, so that long lines do not overshoot the target by much. */
const BATCH_LINES = 8;
const ALL: LogSubscriptionOptions = { streams: [], follow: false, tail: TAIL_ALL, since: undefined };
const NOTHING: LogSelector = { serviceIds: [], nodeIds: [], taskIds: [] };

export class LogSubscription {
  readonly #deps: LogSubscriptionDependencies;
  readonly #selector: LogSelector;
  readonly #options: LogSubscriptionOptions;
  readonly #merge = new OrderedMerge<LogMessage>((a, b) => compareTimes(a.timestamp, b.timestamp));
  readonly #sources = new Map<string, readonly LogSource[]>();
  #hasStarted = false;
  #isWoken = false;
  #resolveSleep: () => void = () => {};

  constructor({ selector, options }: SubscriptionMessage, dependencies: LogSubscriptionDependencies) {
    this.#deps = dependencies;
    this.#selector = selector ?? NOTHING;
    this.#options = options ?? ALL;
  }

  /** Must be called when there may be more to publish. */
  wake = (): void => {
    this.#isWoken = true;
    this.#resolveSleep();
  };

  /**
   * Resolves when everything is published, or when the signal is aborted.
   * @throws Error when the manager accepts no more
   */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", this.wake, { once: true });
    try {
      await this.#pollLogs();
      while (!signal.aborted && (await this.#publishAvailable())) {
        if (!this.#isWoken) await this.#sleep();
        this.#isWoken = false;
      }
      if (!signal.aborted) await this.#deps.publisher.close();
    } finally {
      await Promise.all([...this.#sources.values()].flat().map((source) => source.close()));
    }
  }

  /** Publishes what is available. @returns whether more may come */
  async #publishAvailable(): Promise<boolean> {
    const { publisher } = this.#deps;
    await this.#syncSources();
    let hasSent = !this.#hasStarted;
    this.#hasStarted = true;
    await this.#fill();
    while (this.#merge.isReady) {
      await publisher.send(this.#batch());
      hasSent = true;
      await this.#fill();
    }
    if (this.#isComplete) return false;
    // An empty message tells the manager not to wait for this node.
    if (hasSent) await publisher.send([]);
    return true;
  }

  get #isComplete(): boolean {
    const { follow } = this.#options;
    const sources = [...this.#sources.values()].flat();
    if (!sources.every(({ isClosed }) => isClosed)) return false;
    if (!follow) return true;
    const { serviceIds, nodeIds, taskIds } = this.#selector;
    if (serviceIds.length > 0 || nodeIds.length > 0) return false;
    // A task that is not known here may still be assigned to this node.
    return taskIds.some((id) => this.#sources.has(id));
  }

  async #syncSources(): Promise<void> {
    const { tasks, logsOf } = this.#deps;
    const present = new Map(tasks().map((task) => [task.id, task]));
    for (const task of present.values()) {
      if (!this.#sources.has(task.id) && isSelected(this.#selector, this.#deps.nodeId, task)) {
        if (this.#hasStarted && !this.#options.follow) continue;
        this.#sources.set(task.id, this.#open(task));
      }
    }
    let isUnknown = false;
    for (const [id, sources] of this.#sources) {
      const task = present.get(id);
      const state = task?.status?.state ?? TaskState.NEW;
      if (!task || state >= TaskState.COMPLETE) for (const source of sources) source.taskIsOver();
      else if (state >= TaskState.STARTING && !logsOf(task).knows(id)) isUnknown = true;
      if (!task && sources.every(({ isClosed }) => isClosed)) {
        await Promise.all(sources.map((source) => source.close()));
        // The end of a task that the subscription names is remembered.
        if (!this.#selector.taskIds.includes(id)) this.#sources.delete(id);
      }
    }
    if (isUnknown) await this.#pollLogs();
  }

  async #pollLogs(): Promise<void> {
    const { tasks, logsOf } = this.#deps;
    await Promise.all([...new Set(tasks().map(logsOf))].map((logs) => logs.poll()));
  }

  #open(task: Task): readonly LogSource[] {
    const { nodeId, logsOf } = this.#deps;
    const { streams, follow, tail, since } = this.#options;
    return logsOf(task).open({
      task,
      nodeId,
      streams: outputStreams(streams),
      // All output of tasks that begin later is new.
      lines: this.#hasStarted ? undefined : linesOfTail(tail),
      sinceNanos: nanosOf(since),
      follow,
      openLane: () => this.#merge.open(() => {}),
      wake: this.wake,
    });
  }

  async #fill(): Promise<void> {
    for (const source of [...this.#sources.values()].flat()) {
      await source.fill();
      const lost = source.takeLost();
      if (lost > 0) await this.#reportLost(source.taskId, lost);
    }
  }

  async #reportLost(taskId: string, bytes: number): Promise<void> {
    const { nodeId, publisher } = this.#deps;
    const text = `task ${taskId}: ${bytes} bytes of its output were dropped on node ${nodeId} before they could be read`;
    await publisher.send([notice({ serviceId: "", nodeId, taskId: "" }, text, Date.now())]);
  }

  #batch(): LogMessage[] {
    const batch: LogMessage[] = [];
    for (let bytes = 0; bytes < BATCH_BYTES && this.#merge.isReady;) {
      const some = this.#merge.take(BATCH_LINES);
      for (const { data } of some) bytes += data.length;
      batch.push(...some);
    }
    return batch;
  }

  async #sleep(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#resolveSleep = resolve;
    });
  }
}

function isSelected({ serviceIds, nodeIds, taskIds }: LogSelector, nodeId: string, task: Task): boolean {
  return (
    taskIds.includes(task.id) ||
    (task.serviceId !== "" && serviceIds.includes(task.serviceId)) ||
    nodeIds.includes(nodeId)
  );
}
