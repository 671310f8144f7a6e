import { isScheduled } from "../../model/schedules/labels.js";
import type { Connection } from "../../operations/connection.js";
import { findJob, resumeRestored } from "../../operations/jobs/calls.js";
import { isPaused as hasPauseLabel, withPause } from "../../operations/jobs/pause-label.js";
import { changeService } from "../../operations/services/change-service.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import type { Action } from "../invocation.js";
import { removeAction as eachArgument } from "../remove.js";
import { printChanged } from "../render/list.js";

async function setPaused(connection: Connection, argument: string, isPaused: boolean) {
  const { service, status } = await findJob(connection, argument);
  const name = status.serviceName;
  // The update would run such a job.
  if (status.expression === "" || !isScheduled(service)) {
    throw new CommandError(`job ${name} has no schedule in effect${status.problem ? `: ${status.problem}` : ""}`);
  }
  if (hasPauseLabel(service.spec) !== isPaused)
    await changeService(connection, service, (spec) => withPause(spec, isPaused));
  if (isPaused) return { id: service.id, name };
  const resumed = (await findJob(connection, service.id)).status;
  if (resumed.restorePause) await resumeRestored(connection, [service.id]);
  else if (resumed.isCronjob && resumed.isPaused) {
    throw new CommandError(
      `job ${name} stays paused, because a label disables its schedule; to resume the job, set its label swarm.cronjob.enable to true`,
    );
  }
  return { id: service.id, name };
}

/** Implements `tsctl job resume --restored`. */
const resumeAll: Action = async (invocation) => {
  if (invocation.args.length > 0) throw new UsageError("give jobs or --restored, not both");
  const jobs = await resumeRestored(await invocation.connect(), []);
  const resumed = jobs.filter(({ isPaused }) => !isPaused);
  printChanged(
    invocation,
    resumed.map(({ serviceId, serviceName }) => ({ id: serviceId, name: serviceName })),
    "name",
  );
  for (const { serviceName } of jobs.filter(({ isPaused }) => isPaused)) {
    invocation.terminal.writeError(
      `job ${serviceName} stays paused, because its label swarm.cronjob.enable is false\n`,
    );
  }
};

const resumeEach = eachArgument((connection, argument) => setPaused(connection, argument, false));

/** Defines `tsctl job pause`. */
export const JOB_PAUSE_COMMAND: CommandDefinition = {
  run: eachArgument((connection, argument) => setPaused(connection, argument, true)),
};

/** Defines `tsctl job resume`. */
export const JOB_RESUME_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("--restored", "Resume all jobs that a restore of the cluster has paused");
  },
  run(invocation) {
    if (invocation.flags.restored === true) return resumeAll(invocation);
    if (invocation.args.length === 0) throw new UsageError("missing required argument 'job', or --restored");
    return resumeEach(invocation);
  },
};
