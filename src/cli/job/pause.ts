import { changeService } from "../../client/change-service.js";
import type { Connection } from "../../client/connection.js";
import { findJob } from "../../client/jobs/calls.js";
import { isPaused as hasPauseLabel, withPause } from "../../client/jobs/pause-label.js";
import { isScheduled } from "../../model/schedules/labels.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { removeAction as eachArgument } from "../remove.js";

async function setPaused(connection: Connection, argument: string, isPaused: boolean) {
  const { service, status } = await findJob(connection, argument);
  const name = status.serviceName;
  // The update would run such a job.
  if (status.expression === "" || !isScheduled(service)) {
    throw new CommandError(`job ${name} has no schedule in effect${status.problem ? `: ${status.problem}` : ""}`);
  }
  if (hasPauseLabel(service.spec) !== isPaused)
    await changeService(connection, service, (spec) => withPause(spec, isPaused));
  if (!isPaused && status.isCronjob && (await findJob(connection, service.id)).status.isPaused) {
    throw new CommandError(`job ${name} stays paused: set its label swarm.cronjob.enable to true`);
  }
  return { id: service.id, name };
}

/** Defines `tsctl job pause`. */
export const JOB_PAUSE_COMMAND: CommandDefinition = {
  run: eachArgument((connection, argument) => setPaused(connection, argument, true)),
};

/** Defines `tsctl job resume`. */
export const JOB_RESUME_COMMAND: CommandDefinition = {
  run: eachArgument((connection, argument) => setPaused(connection, argument, false)),
};
