/** Gives callers on this host direct access to the node's tasks, because a worker node has no local manager to ask. */
import type { LogMessage, LogSubscriptionOptions } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { notFound } from "../../rpc/status-error.js";
import { LogSubscription } from "../logs/log-subscription.js";
import type { TaskController } from "../runtime/contract.js";
import type { TaskLogs } from "../runtime/task-logs.js";
import { LocalNetworks, type LocalNetworksOptions } from "./local-networks.js";

export interface LocalTasksOptions extends LocalNetworksOptions {
  readonly controller: (taskId: string) => TaskController | undefined;
  /** Returns the logs of the runtime that runs the task. */
  readonly logsOf: (task: Task) => TaskLogs;
}

export interface LocalLogRequest {
  readonly taskIds: readonly string[];
  readonly options: LogSubscriptionOptions | undefined;
  readonly signal: AbortSignal;
  /** Takes the next lines; resolves when there may be more. */
  readonly send: (messages: readonly LogMessage[]) => Promise<void>;
}

export class LocalTasks {
  readonly networks: LocalNetworks;
  readonly #options: LocalTasksOptions;
  readonly #subscriptions = new Set<LogSubscription>();

  constructor(options: LocalTasksOptions) {
    this.#options = options;
    this.networks = new LocalNetworks(options);
  }

  list(): readonly Task[] {
    return this.#options.tasks();
  }

  /**
   * Stops a task's program, with SIGKILL at once or after its grace period. The orchestrator decides whether the task is replaced.
   * @throws StatusError
   */
  async stop(taskId: string, isKilled: boolean): Promise<void> {
    const controller = this.#options.controller(taskId);
    if (!controller) throw notFound(`task ${taskId} is not on this node`);
    await (isKilled ? controller.terminate() : controller.shutdown());
  }

  /** Sends the output of tasks. Resolves when all was sent, or when the signal is aborted. */
  async readLogs({ taskIds, options, signal, send }: LocalLogRequest): Promise<void> {
    const publisher = { send, close: async () => {}, cancel: () => {} };
    const selector = { serviceIds: [], nodeIds: [], taskIds };
    const subscription = new LogSubscription(
      { id: "", selector, options, close: false },
      { ...this.#options, publisher },
    );
    this.#subscriptions.add(subscription);
    try {
      await subscription.run(signal);
    } finally {
      this.#subscriptions.delete(subscription);
    }
  }

  /** Must be called when tasks were added or removed, or when their statuses changed. */
  tasksChanged(): void {
    for (const subscription of this.#subscriptions) subscription.wake();
  }
}
