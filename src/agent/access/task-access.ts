/** Implements tswarm.v1.TaskAccess on the node that runs the task. */
import { TASK_ACCESS } from "../../api/access-services.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskProcessesResponse, TaskUsageRow } from "../../api/generated/tswarm/v1/access.js";
import { failedPrecondition, invalidArgument, notFound, unimplemented } from "../../rpc/status-error.js";
import { type CallHandler, streamHandler, unaryHandler } from "../calls/call-handler.js";
import { type TaskController, TaskError } from "../runtime/contract.js";
import { findPath, serveCopy } from "./copy-call.js";
import { serveExec } from "./exec-call.js";
import { serveForward } from "./forward-call.js";
import { oneOffAccess } from "./one-off-access.js";

/**
 * Returns the handlers of the TaskAccess service: exec, forwarded connections, copies, resource usage and the process list; and that of OneOffAccess.
 * @param find returns the controller of a task of this node; undefined when there is none
 * @param tasks returns the tasks of this node
 */
export function taskAccess(
  find: (taskId: string) => TaskController | undefined,
  tasks: () => readonly Task[] = () => [],
): readonly CallHandler[] {
  const taskOf = (taskId: string): TaskController => {
    const controller = find(taskId);
    if (!controller) throw notFound(`task ${taskId} is not on this node`);
    return controller;
  };
  return [
    streamHandler(TASK_ACCESS.exec, (stream) => withStatusErrors(serveExec(stream, taskOf))),
    {
      ...streamHandler(TASK_ACCESS.forward, (stream) => withStatusErrors(serveForward(stream, taskOf, tasks))),
      isBulk: true,
    },
    { ...streamHandler(TASK_ACCESS.copy, (stream) => withStatusErrors(serveCopy(stream, taskOf))), isBulk: true },
    unaryHandler(TASK_ACCESS.execDetached, async ({ begin }) => {
      if (!begin?.command.length) throw invalidArgument("the request must specify the command");
      const { taskId, command, env, dir, user } = begin;
      const task = taskOf(taskId);
      if (!task.execDetached)
        throw failedPrecondition(
          "this task cannot run a command in the background, because only the containers of services support that; leave out --detach",
        );
      await withStatusErrors(task.execDetached({ command, env, dir, user, stdin: false }));
      return {};
    }),
    unaryHandler(TASK_ACCESS.signal, async ({ taskId, signal }) => {
      if (!/^[\w+-]{1,16}$/.test(signal))
        throw invalidArgument("no signal was sent; the signal must be a name such as SIGHUP, or a number");
      const task = taskOf(taskId);
      if (!task.signal) throw failedPrecondition("this task takes no signals");
      await withStatusErrors(task.signal(signal));
      return {};
    }),
    oneOffAccess(find),
    unaryHandler(TASK_ACCESS.findPath, ({ taskId, path }) => withStatusErrors(findPath(taskOf(taskId), path))),
    unaryHandler(TASK_ACCESS.usage, async ({ taskIds }) => ({
      tasks: await Promise.all(taskIds.map((taskId) => usageOf(taskId, taskOf))),
    })),
    unaryHandler(TASK_ACCESS.processes, ({ taskId }) => withStatusErrors(processesOf(taskOf(taskId)))),
  ];
}

/** Returns what one task uses. A failure becomes the text of its row, so that the other tasks are still reported. */
async function usageOf(taskId: string, taskOf: (taskId: string) => TaskController): Promise<TaskUsageRow> {
  try {
    const task = taskOf(taskId);
    if (!task.usage) throw unimplemented("this runtime does not report resource usage");
    const { cpuNanos, ...usage } = await task.usage();
    return { taskId, error: "", cpuMicros: Math.round(cpuNanos / 1000), ...usage };
  } catch (error) {
    const nothing = { atMs: 0, cpuMicros: 0, memoryBytes: 0, memoryLimitBytes: 0, pids: 0, readBytes: 0 };
    return { taskId, error: (error as Error).message, ...nothing, writtenBytes: 0 };
  }
}

async function processesOf(task: TaskController): Promise<TaskProcessesResponse> {
  if (!task.processes) throw unimplemented("this runtime does not support listing processes");
  const { titles, rows } = await task.processes();
  return { titles, rows: rows.map((cells) => ({ cells })) };
}

/** Passes the reason on to the caller when a runtime refuses a request. */
async function withStatusErrors<Result>(work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    throw error instanceof TaskError ? failedPrecondition(error.message) : error;
  }
}
