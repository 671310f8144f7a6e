/** Runs a task that no manager has assigned, in a sandbox without interfaces. The restore of a dump needs that. */
import { sandboxNamespace } from "../../../overlay/names.js";
import type { RunIsolated } from "../../agent/backups/dump-load.js";
import { servedPorts } from "../../agent/network/kernel/listening-ports.js";
import type { Executor } from "../../agent/runtime/contract.js";
import { NO_LOGS, type TaskLogs } from "../../agent/runtime/task-logs.js";
import type { TaskNetwork } from "../../agent/worker/sandbox-lifecycle.js";
import type { Worker } from "../../agent/worker/worker.js";
import { type LogMessage, LogStream } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { compareTimes } from "../../api/time.js";
import { within } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { taskName } from "../../model/labels/task-label.js";
import { OrderedMerge } from "../../model/logs/ordered-merge.js";
import { runtimeName } from "../../model/workload.js";

const LAST_LINES = 10;
/** An engine that does not answer must not hold up the end of a restore. What it keeps is removed later, as an orphan. */
const REMOVAL_MS = 60_000;

export function isolatedTasks(
  worker: Worker,
  network: TaskNetwork,
  executors: readonly Executor[],
  log: Log,
): RunIsolated {
  return (task, payloads, use) =>
    worker.withOwnTask(task, payloads, async (controller) => {
      const logs = executors.find(({ runtime }) => runtime === runtimeName(task.spec))?.logs ?? NO_LOGS;
      const remove = async () => {
        if (await controller.isRunning()) await controller.terminate();
        await controller.remove();
      };
      try {
        await use({
          task,
          controller,
          start: async () => controller.start(await network.connect(task, await controller.hostname?.())),
          isListening: () => servedPorts(sandboxNamespace(task.nodeId, task.id)).tcp.length > 0,
          lastLines: () => lastLines(logs, task),
        });
      } finally {
        await within(REMOVAL_MS, remove()).catch((error: Error) =>
          log(`cannot remove task ${taskName(task)}: ${error.message}`, "warning"),
        );
        controller.detach();
        await network.release(task.id);
      }
    });
}

async function lastLines(logs: TaskLogs, task: Task): Promise<readonly string[]> {
  const merge = new OrderedMerge<LogMessage>((a, b) => compareTimes(a.timestamp, b.timestamp));
  await logs.poll();
  const sources = logs.open({
    ...{ task, nodeId: task.nodeId, lines: LAST_LINES, sinceNanos: 0n, follow: false },
    streams: [LogStream.LOG_STREAM_STDOUT, LogStream.LOG_STREAM_STDERR],
    openLane: () => merge.open(() => {}),
    wake: () => {},
  });
  const messages: LogMessage[] = [];
  // Each round takes a line at least, or closes a source.
  for (let round = 0; round < LAST_LINES + sources.length; round++) {
    for (const source of sources) await source.fill();
    messages.push(...merge.take(LAST_LINES));
  }
  await Promise.all(sources.map((source) => source.close()));
  return messages.map(({ data }) => Buffer.from(data).toString());
}
