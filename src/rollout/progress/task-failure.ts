/** Finds the task that shows best why a service does not run, and what it has written last. */

import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { errorWithOptions } from "../../model/secrets/hidden-values.js";
import { hasFailed } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { readLastLines } from "../../operations/logs/last-lines.js";
import { createdMs, listServices, listTasks, taskName } from "../../operations/objects.js";

export interface TaskFailure {
  readonly id: string;
  readonly name: string;
  readonly nodeId: string;
  readonly reason: string;
}

/** Returns the newest task that has failed; undefined when none has. */
export function taskFailure({ tasks }: Pick<ServiceView, "tasks">): TaskFailure | undefined {
  const newest = tasks.filter(hasFailed).sort((a, b) => createdMs(b) - createdMs(a))[0];
  if (!newest) return undefined;
  const { id, nodeId, status } = newest;
  return { id, name: taskName(newest), nodeId, reason: errorWithOptions(newest) || status?.message || "" };
}

/** Returns the task of a service's last pre-start step, if that has failed. */
export async function stepFailure(connection: Connection, serviceName: string): Promise<TaskFailure | undefined> {
  const [service] = await listServices(connection, { names: [serviceName] });
  const [job] = service ? await listServices(connection, { labels: { [PRE_START_OF_LABEL]: service.id } }) : [];
  if (!job) return undefined;
  const tasks = await listTasks(connection, { serviceIds: [job.id] });
  const iteration = job.jobStatus?.jobIteration?.index;
  return taskFailure({ tasks: tasks.filter(({ jobIteration }) => jobIteration?.index === iteration) });
}

/** Returns the last lines that a task has written; none when they cannot be read, since the failure itself matters more. */
export async function lastLines(
  connection: Connection,
  taskId: string,
  count: number,
  now: () => number,
): Promise<readonly string[]> {
  return (await readLastLines(connection, taskId, count, now)).lines;
}
