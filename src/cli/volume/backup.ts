/** Implements `tsctl volume backup VOLUME` and `tsctl volume backups VOLUME`. */
import type { BackupSubject } from "../../client/backups/wording.js";
import { addRunFlags, runBackup } from "../backup-target/run.js";
import { printSnapshots } from "../backup-target/snapshots.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { addListFlags } from "../render/list.js";
import { volumeArgument } from "./volume-argument.js";

const TARGET_FLAG = ["--target <backup-target>", "Backup target (default: the volume's, or the only one)"] as const;

function subjectOf(invocation: Invocation): BackupSubject {
  const target = new FlagReader(invocation.flags).value("--target", nonEmpty) ?? "";
  return { volume: volumeArgument(invocation), target };
}

/** Defines `tsctl volume backup` and its flags. */
export const VOLUME_BACKUP_COMMAND: CommandDefinition = {
  configure(command) {
    addRunFlags(command.option(...TARGET_FLAG));
  },
  helpText: `
The volume is copied while its services run. Then they stop, the remaining changes are copied, and they start again. Nothing is stopped with the label tswarm.backup.dump or tswarm.backup.live. Ctrl-C ends the waiting, not the backup.

Examples:
  tsctl volume backup shop_data
  tsctl volume backup shop_data --cancel`,
  run: async (invocation) => runBackup(invocation, subjectOf(invocation)),
};

/** Defines `tsctl volume backups` and its flags. */
export const VOLUME_BACKUPS_COMMAND: CommandDefinition = {
  configure(command) {
    addListFlags(command).option(...TARGET_FLAG);
  },
  run: async (invocation) => printSnapshots(invocation, subjectOf(invocation)),
};
