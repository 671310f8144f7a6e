/** Follows a run of a scheduled job to its end. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type JobRun, JobRun_State as RunState } from "../../api/generated/tswarm/v1/schedules.js";
import type { Connection } from "../connection.js";
import { assessJob } from "../convergence/assess-job.js";
import type { Progress } from "../convergence/view.js";
import { ClientError } from "../failure.js";
import { listTasks, serviceName } from "../objects.js";
import { patientConnection } from "../patient-connection.js";
import { type PollOptions, poll } from "../poll.js";
import { listRuns } from "./calls.js";
import { isRun } from "./wording.js";

export interface RunView {
  readonly run: JobRun;
  readonly tasks: readonly Task[];
}

/**
 * Waits, also through a change of leaders.
 * @returns undefined when it took too long
 * @throws ClientError when the job or the run was removed; the signal's reason when it was aborted
 */
export function untilRunEnds(
  connection: Connection,
  service: Service,
  number: number,
  options: PollOptions & { onProgress(progress: Progress): void },
): Promise<RunView | undefined> {
  const patient = patientConnection(connection, options);
  return poll(options, async () => {
    const run = (await listRuns(patient, service.id)).find((one) => isRun(one) && one.number === number);
    if (!run)
      throw new ClientError(
        `run ${number} of job ${serviceName(service)} is no longer kept in the job's history, so its result is unknown`,
      );
    const tasks = (await listTasks(patient, { serviceIds: [service.id] })).filter(({ id }) => run.taskIds.includes(id));
    if (!options.signal.aborted) options.onProgress(progressOf(service, { run, tasks }));
    return run.state === RunState.RUNNING ? undefined : { run, tasks };
  });
}

function progressOf(service: Service, { run, tasks }: RunView): Progress {
  const upToDate = new Set(run.taskIds);
  const progress = assessJob({ service, tasks, upToDate, readyNodes: new Set(), rollbackWanted: false });
  const step = run.started ? undefined : run.reason || "waiting to start";
  return { ...progress, wanted: run.completions || progress.wanted, step };
}
