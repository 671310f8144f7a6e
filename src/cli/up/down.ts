/** Implements `tsctl down`. */

import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import { listServices } from "../../operations/objects.js";
import { refuseHeldRemoval } from "../../operations/recovery.js";
import { findStack } from "../../rollout/clean-up.js";
import { isRemovedByDown } from "../../stacks/deploy/remove-stack.js";
import { refuseOtherRepository } from "../checkout/own-repository.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { StackDisplay } from "../stack/display.js";
import { removeStacks } from "../stack/remove.js";
import { checkProjectName } from "./project.js";
import { addProjectFlags, readProject } from "./project-flags.js";
import { runningUnderCompose } from "./takeover.js";
import { undoUnfinished } from "./takeover-run.js";

const down: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const named = flags.value("--project-name", checkProjectName);
  const project = named === undefined ? await readProject(invocation) : undefined;
  const name = named ?? project!.name;
  const [service] = invocation.args;
  if (service !== undefined)
    throw new UsageError(
      `"tsctl down" does not accept the name of a service, because it always removes the whole stack; to remove one service, run "tsctl service rm ${name}_${service}"`,
    );
  const connection = await invocation.connect();
  await refuseHeldRemoval(connection, name);
  // A project is named after its folder, so an unrelated stack may have the same name.
  if (meaningConflict(name, true, await listServices(connection)))
    throw new CommandError(
      `nothing was removed, because the stack ${name} was not made by "tsctl up"; the stack has the name of your Compose project, but may be unrelated to the project; to remove the stack anyway, run "tsctl stack rm ${name}"`,
    );
  if (project) await refuseOtherRepository(connection, project);
  if (await undoUnfinished(invocation, name)) return ExitCode.success;
  const objects = await findStack(connection, name);
  if (objects.some(isRemovedByDown)) return removeStacks({ ...invocation, args: [name] }, true);
  const display = new StackDisplay(invocation, flags.isSet("--quiet"));
  const elsewhere = await runningUnderCompose(connection, name);
  if (elsewhere) display.warn(elsewhere);
  const kept = `the project ${name} is down already; to remove its secrets and releases, run "tsctl stack rm ${name}"`;
  display.conclude(`nothing to remove: ${objects.length > 0 ? kept : `there is no stack ${name}`}`);
  display.end();
  return ExitCode.success;
};

/** Defines `tsctl down` and its flags. */
export const DOWN_COMMAND: CommandDefinition = {
  configure(command) {
    addProjectFlags(command)
      .allowExcessArguments()
      .option("--remove-orphans", "Has no effect: down always removes the services that are no longer in the files")
      .option("-q, --quiet", "Suppress progress output");
  },
  run: down,
};
