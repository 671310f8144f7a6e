/** Stops the runs of a scheduled job. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { SchedulesService, type StopRunsResponse } from "../../api/generated/tswarm/v1/schedules.js";
import { hasEnded } from "../../model/task-states.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";
import { listNodes, listTasks, nodeName, serviceName } from "../objects.js";
import { patientConnection } from "../patient-connection.js";
import { type PollOptions, pollOrFail } from "../poll.js";

/** @param number undefined for all runs @throws ClientError */
export function stopRuns(
  connection: Connection,
  serviceId: string,
  number: number | undefined,
): Promise<StopRunsResponse> {
  return connection.call(SchedulesService.stopRuns, { serviceId, number });
}

/** Waits, also through a change of leaders. @throws ClientError when it takes too long, or a task is on a node that is down */
export async function untilTasksStop(
  connection: Connection,
  service: Service,
  taskIds: readonly string[],
  options: PollOptions,
): Promise<void> {
  const patient = patientConnection(connection, options);
  const name = serviceName(service);
  const haveStopped = async (): Promise<true | undefined> => {
    const tasks = await listTasks(patient, { serviceIds: [service.id] });
    const left = tasks.filter((task) => taskIds.includes(task.id) && task.nodeId !== "" && !hasEnded(task));
    if (left.length === 0) return true;
    const nodes = (await listNodes(patient)).filter(({ id }) => left.some(({ nodeId }) => nodeId === id));
    if (nodes.some(({ status }) => status?.state !== NodeState.DOWN)) return undefined;
    if (nodes.length === 0) return true;
    throw new ClientError(
      `a task of job ${name} may still run on node ${nodeName(nodes[0]!)}, which is down; the task is stopped when the node returns`,
    );
  };
  await pollOrFail(
    options,
    haveStopped,
    (time) => `the tasks of job ${name} did not stop within ${time}; see "tsctl service ps ${name}"`,
  );
}
