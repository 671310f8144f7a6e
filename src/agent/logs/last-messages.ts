/** Reads the end of a task's log for the node's own use. */
import { type LogMessage, LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { compareTimes } from "../../api/time.js";
import { OrderedMerge } from "../../model/logs/ordered-merge.js";
import { hasEnded } from "../../model/task-states.js";
import type { TaskLogs } from "../runtime/task-logs.js";

/** Returns the last lines of a task, or a notice that says why they cannot be read. */
export async function lastMessages(logs: TaskLogs, task: Task, lines: number): Promise<readonly LogMessage[]> {
  const merge = new OrderedMerge<LogMessage>((a, b) => compareTimes(a.timestamp, b.timestamp));
  await logs.poll();
  const sources = logs.open({
    task,
    nodeId: task.nodeId,
    lines,
    sinceNanos: 0n,
    follow: false,
    streams: [LogStream.LOG_STREAM_STDOUT, LogStream.LOG_STREAM_STDERR],
    openLane: () => merge.open(() => {}),
    wake: () => {},
  });
  if (hasEnded(task)) for (const source of sources) source.taskIsOver();
  const messages: LogMessage[] = [];
  // Each round takes a line at least, or closes a source.
  for (let round = 0; round < lines + sources.length; round++) {
    for (const source of sources) await source.fill();
    messages.push(...merge.take(lines));
  }
  await Promise.all(sources.map((source) => source.close()));
  return messages;
}
