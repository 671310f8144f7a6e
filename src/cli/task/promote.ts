/** Implements `tsctl task promote TASK`. */
import { PrimariesService } from "../../api/generated/tswarm/v1/primaries.js";
import { pause } from "../../async/timeout.js";
import { readinessOf } from "../../model/readiness/readiness.js";
import { hasSinglePrimary, SINGLE_PRIMARY_LABEL } from "../../model/readiness/readiness-checks.js";
import { findTask, taskName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { findRunningTask } from "./running.js";

const LIMIT_MS = 60_000;
const POLL_MS = 200;

const promote: Action = async (invocation) => {
  const connection = await invocation.connect();
  const task = await findRunningTask(connection, invocation.args[0]!);
  const name = taskName(task);
  if (!hasSinglePrimary(task.spec)) {
    throw new CommandError(
      `cannot promote ${name}: its service does not have the label ${SINGLE_PRIMARY_LABEL}; without that label, no promotion is needed, because every task that passes its primary check gets traffic`,
    );
  }
  await connection.call(PrimariesService.promote, { taskId: task.id });
  const endMs = performance.now() + LIMIT_MS;
  while (readinessOf(await findTask(connection, task.id)) !== "primary") {
    if (performance.now() > endMs) {
      throw new CommandError(
        `${name} was promoted, but has not passed its primary check within a minute; the task gets no traffic as the primary until the check passes; for the cause, run "tsctl why"`,
      );
    }
    await pause(POLL_MS);
  }
  invocation.terminal.write(`${name}\n`);
};

/** Defines `tsctl task promote`. */
export const TASK_PROMOTE_COMMAND: CommandDefinition = { run: promote };
