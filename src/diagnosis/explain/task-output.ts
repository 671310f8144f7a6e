/** Reads what a failing task has written, and what the first failure of its series has. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type FailureLog, FailureLogsService } from "../../api/generated/tswarm/v1/failure_logs.js";
import { earlierFailure } from "../../model/failure-series.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { errorExcerpt } from "../../model/logs/error-excerpt.js";
import { stateOf } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { readLastLines } from "../../operations/logs/last-lines.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import { hostOf, readable, shownTaskName } from "../wording.js";
import type { FirstFailureOutput, TaskOutput } from "./explanation.js";

const LOG_LINES = 10;
/** A stack trace may follow the error. */
const READ_LINES = 200;
const EXCERPT_LINES = 3;
const MAX_LINE_LENGTH = 1000;

/** @returns undefined for a task that has not started @throws ClientError when its node does not answer */
export async function taskOutput(
  connection: Connection,
  snapshot: ClusterSnapshot,
  task: Task,
): Promise<TaskOutput | undefined> {
  if (stateOf(task) < TaskState.STARTING || stateOf(task) === TaskState.REJECTED) return undefined;
  const node = reachableHost(snapshot, task.nodeId);
  const { lines, problem } = await readLastLines(connection, task.id, READ_LINES, Date.now);
  const about = { taskId: task.id, task: shownTaskName(snapshot, task), node };
  if (lines.length > 0) return { ...about, ...lastLines(lines.map(shortened)) };
  // What is wrong with the log itself says more than a second failure.
  const kept = await keptLog(connection, task.nodeId, task.serviceId, task.id).catch(() => undefined);
  if (!kept && problem) throw new ClientError(readable(snapshot, problem));
  return { ...about, ...lastLines(kept?.lines ?? []) };
}

/**
 * @returns undefined if no failure came before the task's, or its node has kept nothing of it
 * @throws ClientError when that node does not answer
 */
export async function firstFailureOutput(
  connection: Connection,
  snapshot: ClusterSnapshot,
  task: Task,
  nowMs: number,
): Promise<FirstFailureOutput | undefined> {
  const first = earlierFailure(task, snapshot.tasksByService.get(task.serviceId) ?? [], nowMs);
  if (!first || !snapshot.nodes.has(first.nodeId)) return undefined;
  const { taskId, nodeId, timeMs } = first;
  if (isDockerNode(snapshot.nodes.get(nodeId)?.description)) return undefined;
  const node = reachableHost(snapshot, nodeId);
  const kept = await keptLog(connection, nodeId, task.serviceId, taskId);
  if (!kept) return undefined;
  const { exitCode, lines } = kept;
  return { taskId, task: shownTaskName(snapshot, task), node, timeMs, exitCode, lines, excerpt: excerptOf(lines) };
}

function lastLines(lines: readonly string[]): Pick<TaskOutput, "lines" | "excerpt"> {
  return { lines: lines.slice(-LOG_LINES), excerpt: excerptOf(lines) };
}

function excerptOf(lines: readonly string[]): readonly string[] {
  return errorExcerpt(
    lines.filter((line) => line.trim() !== ""),
    EXCERPT_LINES,
  );
}

/** Asks a node for the log that it has kept of a failed task. */
async function keptLog(
  connection: Connection,
  nodeId: string,
  serviceId: string,
  taskId: string,
): Promise<FailureLog | undefined> {
  const { log } = await connection.call(FailureLogsService.get, { nodeId, serviceId, taskId });
  return log && { ...log, lines: log.lines.filter((line) => line !== "") };
}

/** Returns a node's name. @throws ClientError if it is down */
function reachableHost(snapshot: ClusterSnapshot, nodeId: string): string {
  const node = hostOf(snapshot, nodeId);
  if (isDown(snapshot.nodes.get(nodeId))) throw new ClientError(`node ${node} is down`);
  return node;
}

function shortened(line: string): string {
  return line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH)}…` : line;
}
