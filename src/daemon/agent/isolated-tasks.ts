/** Runs a task that no manager has assigned, in a sandbox without interfaces. The restore of a dump needs that. */
import { sandboxNamespace } from "../../../overlay/names.js";
import type { RunIsolated } from "../../agent/backups/dump-load.js";
import { lastMessages } from "../../agent/logs/last-messages.js";
import { servedPorts } from "../../agent/network/kernel/listening-ports.js";
import type { Executor } from "../../agent/runtime/contract.js";
import { NO_LOGS } from "../../agent/runtime/task-logs.js";
import type { TaskNetwork } from "../../agent/worker/sandbox-lifecycle.js";
import type { Worker } from "../../agent/worker/worker.js";
import { within } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { taskName } from "../../model/labels/task-label.js";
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
          lastLines: async () => (await lastMessages(logs, task, LAST_LINES)).map(({ data }) => data.toString()),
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
