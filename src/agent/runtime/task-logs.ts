/** What the readers of logs need from a runtime: the output of its tasks, as sources that are merged into one order. */
import type { LogMessage, LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { notice } from "../../model/logs/log-protocol.js";
import type { MergeLane } from "../../model/logs/ordered-merge.js";

export interface LogRequest {
  readonly task: Task;
  readonly nodeId: string;
  readonly streams: readonly LogStream[];
  /** How many of the newest lines to read, of all streams together; undefined for all. */
  readonly lines: number | undefined;
  /** The time before which output is left out, in nanoseconds since 1970. */
  readonly sinceNanos: bigint;
  readonly follow: boolean;
  /** Opens one input (a lane) of the ordered merge; each source needs its own. */
  readonly openLane: () => MergeLane<LogMessage>;
  /** To be called when there is more to read. */
  readonly wake: () => void;
}

/** The source of a task's output, or of one stream of it. */
export interface LogSource {
  readonly taskId: string;
  readonly isClosed: boolean;
  /** Notes that the task has ended and writes no more. */
  taskIsOver(): void;
  /** Offers the available output to the merge, unless the previous offer is still pending. Without output it marks the source's lane as idle, or closes it. */
  fill(): Promise<void>;
  /** Returns how many bytes were dropped before they could be read, since the last call. */
  takeLost(): number;
  close(): Promise<void>;
}

export interface TaskLogs {
  /** Begins to record output, if the runtime leaves that to the agent. Called before any task is started. */
  start?(): Promise<void>;
  stop?(): Promise<void>;
  /** Finds tasks that are new. */
  poll(): Promise<void>;
  /** Returns whether there is, or may be, output of the task. */
  knows(taskId: string): boolean;
  open(request: LogRequest): readonly LogSource[];
}

/** The logs of a runtime whose tasks write none. */
export const NO_LOGS: TaskLogs = { poll: async () => {}, knows: () => false, open: () => [] };

/** Returns the notice with which the source of one task ends when it fails. The logs of the node's other tasks go on. */
export function unreadableNotice(task: Task, nodeId: string, reason: string): LogMessage {
  return taskNotice(task, nodeId, `its log cannot be read: ${reason}`);
}

export function taskNotice(task: Task, nodeId: string, what: string): LogMessage {
  const text = `task ${taskLabel(task)} (${task.id}): ${what}`;
  // Managers refuse a node's whole stream for a message whose task is not of the given service.
  return notice({ serviceId: task.serviceId, nodeId, taskId: task.id }, text, Date.now());
}
