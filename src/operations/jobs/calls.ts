/** Asks the leader about scheduled jobs and their runs. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type JobRun,
  type ListSchedulesResponse,
  type ScheduleStatus,
  SchedulesService,
} from "../../api/generated/tswarm/v1/schedules.js";
import type { Connection } from "../connection.js";
import { ClientError, unlessFailed } from "../failure.js";
import { findService, serviceName } from "../objects.js";

/** A service with a schedule, or with labels that ask for one. */
export interface Job {
  readonly service: Service;
  readonly status: ScheduleStatus;
}

/** Those who can do without the leader's answer do not wait for the whole timeout of a call. */
const LEADER_TIMEOUT_MS = 3000;

/** An id that no service has, for callers that want no schedule listed. */
export const NO_SERVICE = "none";

/** @param serviceIds none for all @throws ClientError */
export function listSchedules(
  connection: Connection,
  serviceIds: readonly string[] = [],
  timeoutMs?: number,
): Promise<ListSchedulesResponse> {
  return connection.call(SchedulesService.listSchedules, { serviceIds }, timeoutMs);
}

/** As {@link listSchedules}, but undefined when no leader of tswarm answers. */
export async function findSchedules(
  connection: Connection,
  serviceIds: readonly string[] = [],
  timeoutMs = LEADER_TIMEOUT_MS,
): Promise<readonly ScheduleStatus[] | undefined> {
  return (await unlessFailed(listSchedules(connection, serviceIds, timeoutMs)))?.schedules;
}

/** Finds a job by id, name or prefix of an id. @throws ClientError, also for a service without a schedule */
export async function findJob(connection: Connection, argument: string): Promise<Job> {
  const service = await findService(connection, argument);
  const [status] = (await listSchedules(connection, [service.id])).schedules;
  if (status) return { service, status };
  throw new ClientError(
    `service ${serviceName(service)} has no schedule; to list the scheduled jobs, run "tsctl job ls"`,
  );
}

/** Ends the pause after a restore. @param serviceIds none for all @returns the jobs that had one @throws ClientError */
export async function resumeRestored(
  connection: Connection,
  serviceIds: readonly string[],
): Promise<readonly ScheduleStatus[]> {
  return (await connection.call(SchedulesService.resumeRestored, { serviceIds })).schedules;
}

/** Returns the runs, the newest first. @throws ClientError */
export async function listRuns(connection: Connection, serviceId: string): Promise<readonly JobRun[]> {
  return (await connection.call(SchedulesService.listRuns, { serviceId })).runs;
}
