import { findJob, listRuns } from "../../operations/jobs/calls.js";
import { isRun } from "../../operations/jobs/wording.js";
import { listTasks } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { addLogFlags, readLogFlags } from "../logs/log-flags.js";
import { showLogs } from "../logs/logs.js";
import { parseWhole } from "../values/amount.js";

/** Implements `tsctl job logs JOB [RUN]`. */
const runLogs: Action = async (invocation) => {
  const [argument = "", text] = invocation.args;
  const flags = readLogFlags(invocation);
  const number = text === undefined ? undefined : parseWhole(text, "RUN");
  const connection = await invocation.connect();
  const { serviceId, serviceName: name } = (await findJob(connection, argument)).status;
  const runs = (await listRuns(connection, serviceId)).filter(isRun);
  const run = runs.find((one) => (number === undefined ? one.started : one.number === number));
  if (!run && number === undefined) throw new CommandError(`job ${name} has not run yet`);
  if (!run)
    throw new CommandError(
      `job ${name} has no run ${number}; to list the runs that are kept, run "tsctl job runs ${name}"`,
    );
  const { taskIds } = run;
  if (taskIds.length === 0)
    throw new CommandError(
      `run ${run.number} of job ${name} has no logs, because the cluster has no task of that run; to see how the run ended, run "tsctl job runs ${name}"`,
    );
  const tasks = (await listTasks(connection, { serviceIds: [serviceId] })).filter(({ id }) => taskIds.includes(id));
  return showLogs(invocation, flags, connection, { selector: { serviceIds: [], nodeIds: [], taskIds }, tasks });
};

/** Defines `tsctl job logs` and its flags. */
export const JOB_LOGS_COMMAND: CommandDefinition = { configure: addLogFlags, run: runLogs };
