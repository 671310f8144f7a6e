/** Finds the running task that an argument names. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Connection } from "../../client/connection.js";
import {
  byName,
  findTask,
  listNodes,
  listServices,
  listTasks,
  nodeName,
  serviceName,
  taskName,
} from "../../client/objects.js";
import { CommandError } from "../failure.js";
import { taskState } from "../render/words.js";

/** The limit on tasks that an error lists by name, which keeps the message short. */
const MAX_NAMED = 5;

/**
 * Finds a running task.
 * @param argument as for {@link findTask}; also `SERVICE` when it has one running task, `SERVICE.SLOT.ID` as logs and containers are named, and
 * `SERVICE.NODE` of a global service
 * @throws CommandError when no such task runs
 */
export async function findRunningTask(connection: Connection, argument: string): Promise<Task> {
  const task =
    (await onlyTaskOf(connection, argument)) ??
    (await byContainerName(connection, argument)) ??
    (await onNode(connection, argument)) ??
    (await findTask(connection, argument));
  if (isRunning(task)) return task;
  throw new CommandError(`task ${taskName(task)} is not running: it is ${taskState(task.status?.state ?? 0)}`);
}

/** Tells whether a task runs; one that is not healthy yet counts as running. */
export function isRunning({ status, nodeId }: Task): boolean {
  const state = status?.state ?? TaskState.NEW;
  return nodeId !== "" && (state === TaskState.STARTING || state === TaskState.RUNNING);
}

async function runningTasksOf(connection: Connection, name: string): Promise<readonly Task[] | undefined> {
  const service = (await listServices(connection, { names: [name] })).find((one) => serviceName(one) === name);
  if (!service) return undefined;
  const tasks = await listTasks(connection, { serviceIds: [service.id] });
  return tasks.filter((task) => task.serviceId === service.id && isRunning(task));
}

async function onlyTaskOf(connection: Connection, name: string): Promise<Task | undefined> {
  const running = name === "" ? undefined : await runningTasksOf(connection, name);
  if (!running || running.length === 1) return running?.[0];
  if (running.length === 0) throw new CommandError(`service ${name} has no running task`);
  const names = running.map(taskName).sort(byName);
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  throw new CommandError(
    `service ${name} has ${names.length} running tasks: specify one of ${names.slice(0, MAX_NAMED).join(", ")}${more}`,
  );
}

async function byContainerName(connection: Connection, argument: string): Promise<Task | undefined> {
  const [, name, id = ""] = /^(.+)\.([0-9a-z]{8,25})$/.exec(argument) ?? [];
  const tasks = id === "" ? [] : await listTasks(connection, { idPrefixes: [id] });
  return tasks.find((task) => task.id.startsWith(id) && taskName(task) === name);
}

async function onNode(connection: Connection, argument: string): Promise<Task | undefined> {
  const dot = argument.indexOf(".");
  const [service, hostname] = [argument.slice(0, dot), argument.slice(dot + 1)];
  if (dot < 1 || /^\d*$/.test(hostname)) return undefined;
  const running = (await runningTasksOf(connection, service))?.filter(({ slot }) => slot === 0);
  if (!running || running.length === 0) return undefined;
  const node = (await listNodes(connection)).find((one) => nodeName(one) === hostname || one.id === hostname);
  return node && running.find(({ nodeId }) => nodeId === node.id);
}
