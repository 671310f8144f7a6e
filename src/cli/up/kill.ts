/** Implements `tsctl kill`. */

import { constants } from "node:os";
import { TASK_ACCESS } from "../../api/access-services.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { isWanted } from "../../model/task-states.js";
import { ClientError } from "../../operations/failure.js";
import { listTasks, taskName } from "../../operations/objects.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { markAnswers } from "../short-help.js";
import { isRunning } from "../task/running.js";
import { parseSignal } from "../values/text.js";
import { DROP_FLAG, DROP_HELP, refuseLostFiles } from "./image-volumes.js";
import { addServicesFlags } from "./project-flags.js";
import { openOwnProject } from "./project-services.js";

/** The signals that ask a program to end, by their names and numbers. */
const ENDING = (["SIGKILL", "SIGTERM", "SIGINT", "SIGQUIT"] as const).flatMap((name) => [
  name,
  `${constants.signals[name]}`,
]);
const TASKS_AT_ONCE = 16;

const kill: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const signal = flags.value("--signal", parseSignal);
  // After Compose's plain kill the containers stay down, and a script may rely on that to touch their data.
  if (!signal)
    throw new UsageError(
      'kill has no default signal; unlike with Compose, a killed task does not stay down, because the cluster replaces it at once; to kill the tasks anyway, add -s SIGKILL; to keep a service down, run "tsctl stop SERVICE"',
    );
  const { stack, connection, services, named } = await openOwnProject(invocation, 'use "tsctl exec TASK kill -HUP 1"');
  const running = (await listTasks(connection, { labels: { [STACK_LABEL]: stack } })).filter(
    (task) => isRunning(task) && isWanted(task),
  );
  const chosen = (named.length > 0 ? [...new Set(named)] : services.filter(({ isActive }) => isActive)).map((one) => ({
    ...one,
    tasks: running.filter(({ serviceId }) => serviceId === one.live?.id),
  }));
  const idle = chosen.find(({ tasks }) => tasks.length === 0);
  if (idle && named.length > 0)
    throw new CommandError(
      `service ${idle.name} has no running task; to see the tasks that have ended, run "tsctl ps -a"`,
    );
  const tasks = chosen.flatMap((one) => one.tasks);
  if (tasks.length === 0)
    throw new CommandError(
      `the project ${stack} has no running task; to see the tasks that have ended, run "tsctl ps -a"`,
    );
  const ends = ENDING.includes(signal);
  if (ends) await refuseLostFiles(invocation, connection, chosen);
  const failures = new Map<string, string>();
  await mapConcurrently(tasks, TASKS_AT_ONCE, async (task) => {
    try {
      await connection.call(TASK_ACCESS.signal, { nodeId: task.nodeId, taskId: task.id, signal });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      failures.set(task.id, `${taskName(task)}: ${error.message}`);
    }
  });
  const reached = tasks.filter(({ id }) => !failures.has(id)).map((task) => ({ id: task.id, name: taskName(task) }));
  printChanged(invocation, reached, "name");
  if (ends && reached.length > 0)
    printWarnings(invocation.terminal, [
      `if ${signal} ends a task, the cluster starts a new task in its place; to keep a service down, run "tsctl stop SERVICE"`,
    ]);
  if (failures.size > 0) throw new CommandError(`${signal} was not sent to ${shortList([...failures.values()])}`);
};

/** Defines `tsctl kill` and its flags. */
export const KILL_COMMAND: CommandDefinition = {
  configure(command) {
    addServicesFlags(command)
      .option("-s, --signal <signal>", "Signal to send, such as SIGHUP (required)")
      .option(DROP_FLAG, DROP_HELP);
    markAnswers(command, DROP_FLAG);
  },
  helpText: "\nExample:\n  tsctl kill -s SIGHUP web",
  run: kill,
};
