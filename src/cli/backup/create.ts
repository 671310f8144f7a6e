/** Implements `tsctl backup create`, and `tsctl volume backup`, which is the same for a volume. */
import type { Command } from "commander";
import { addRunFlags, runBackup } from "../backup-target/run.js";
import { addBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addSubjectFlags, addTargetFlag, subjectOf } from "./subject.js";

const HOW =
  "A volume is copied while its services run. Then its writers are frozen while the remaining changes are copied, which ends no connection. Redis, members of a replicated database and services with the label tswarm.backup.stop are stopped instead. With the label tswarm.backup.dump or tswarm.backup.live, nothing is frozen. The new backup is checked at the end. If you press Ctrl-C, the backup continues in the cluster.";

function addFlags(command: Command): void {
  addRunFlags(command.option("--accept-size", "Do not warn if the backup is empty or has shrunk"));
  command.option("--new-repository", "Create the repository again if it was deleted from the target");
  addBudgetFlag(command);
}

const create: Action = async (invocation) => {
  const subject = subjectOf(invocation);
  if (subject.volume === "")
    new FlagReader(invocation.flags).refuse(
      ["--accept-size", "--ignore-budget"],
      "applies only to the backup of a volume, not to --cluster",
    );
  if (invocation.flags.cancel === true) {
    new FlagReader(invocation.flags).refuse(
      ["--ignore-budget", "--new-repository"],
      "cannot be combined with --cancel",
    );
  }
  return runBackup(invocation, subject);
};

export const BACKUP_CREATE_COMMAND: CommandDefinition = {
  configure: (command) => addFlags(addSubjectFlags(command)),
  helpText: `
${HOW}

Examples:
  tsctl backup create shop_data
  tsctl backup create shop_data --cancel
  tsctl backup create --cluster`,
  run: create,
};

export const VOLUME_BACKUP_COMMAND: CommandDefinition = {
  configure: (command) => addFlags(addTargetFlag(command)),
  helpText: `\n${HOW}`,
  run: create,
};
