/** Finds the running task that an argument names. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { runsWithTraffic } from "../../model/readiness/readiness.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import {
  byName,
  findTask,
  listNodes,
  listServices,
  listTasks,
  nodeName,
  serviceName,
  taskName,
} from "../../operations/objects.js";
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
  throw new CommandError(`task ${taskName(task)} is not running: its state is ${taskState(task.status?.state ?? 0)}`);
}

/** Tells whether a task runs; one that is not healthy yet counts as running. */
export function isRunning({ status, nodeId }: Task): boolean {
  const state = status?.state ?? TaskState.NEW;
  return nodeId !== "" && (state === TaskState.STARTING || state === TaskState.RUNNING);
}

/**
 * Finds a running task as {@link findRunningTask} does, but takes any task of a service that has several.
 * @param tell gets a line that names the chosen one
 */
export async function findAnyTask(
  connection: Connection,
  argument: string,
  tell: (text: string) => void,
): Promise<Task> {
  const running = (await runningTasksOf(connection, argument)) ?? [];
  if (running.length < 2) return running[0] ?? findRunningTask(connection, argument);
  const task = bestTask(running, await listNodes(connection))!;
  tell(`Using ${taskName(task)}, one of ${running.length} running tasks of ${argument}\n`);
  return task;
}

/**
 * Chooses among running tasks. In this order it matters that the node is up, that the task gets traffic, and that it is not about to stop.
 * @param formerId the task that is kept while no other is better
 */
export function bestTask(tasks: readonly Task[], nodes: readonly Node[], formerId?: string): Task | undefined {
  const up = new Set(nodes.filter(({ status }) => status?.state === NodeState.READY).map(({ id }) => id));
  const merits: readonly ((task: Task) => boolean)[] = [
    ({ nodeId }) => up.has(nodeId),
    runsWithTraffic,
    ({ desiredState }) => desiredState <= TaskState.RUNNING,
    ({ id }) => id === formerId,
  ];
  let best = tasks;
  for (const has of merits) if (best.some(has)) best = best.filter(has);
  return best.toSorted((a, b) => byName(taskName(a), taskName(b)))[0];
}

/** Lists the running tasks of a service. @returns undefined when no service has this name */
export async function runningTasksOf(connection: Connection, name: string): Promise<readonly Task[] | undefined> {
  if (name === "") return undefined;
  const service = (await listServices(connection, { names: [name] })).find((one) => serviceName(one) === name);
  if (!service) return undefined;
  const tasks = await listTasks(connection, { serviceIds: [service.id] });
  return tasks.filter((task) => task.serviceId === service.id && isRunning(task));
}

async function onlyTaskOf(connection: Connection, name: string): Promise<Task | undefined> {
  const running = await runningTasksOf(connection, name);
  if (!running || running.length === 1) return running?.[0];
  if (running.length === 0)
    throw new CommandError(`service ${name} has no running task; to see why, run "${tsctl("why", name)}"`);
  const names = running.map(taskName).sort(byName);
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  throw new CommandError(
    `service ${name} has ${names.length} running tasks; specify one of ${names.slice(0, MAX_NAMED).join(", ")}${more}`,
  );
}

async function byContainerName(connection: Connection, argument: string): Promise<Task | undefined> {
  const [, name, id = ""] = /^(.+)\.([0-9a-z]{8,25})$/.exec(argument) ?? [];
  const tasks = id === "" ? [] : await listTasks(connection, { idPrefixes: [id] });
  return tasks.find((task) => task.id.startsWith(id) && taskName(task) === name);
}

async function onNode(connection: Connection, argument: string): Promise<Task | undefined> {
  const dot = argument.indexOf(".");
  const service = argument.slice(0, dot);
  const hostname = argument.slice(dot + 1);
  if (dot < 1 || /^\d*$/.test(hostname)) return undefined;
  const running = (await runningTasksOf(connection, service))?.filter(({ slot }) => slot === 0);
  if (!running || running.length === 0) return undefined;
  const node = (await listNodes(connection)).find((one) => nodeName(one) === hostname || one.id === hostname);
  return node && running.find(({ nodeId }) => nodeId === node.id);
}
