/** Reads whose backups a subcommand of `tsctl backup` is about. */
import type { Command } from "commander";
import type { BackupSubject } from "../../model/backups/health.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { volumeArgument } from "../volume/volume-argument.js";

export function addTargetFlag(command: Command): Command {
  return command.option("--target <backup-target>", "Backup target (default: the volume's, or the only one)");
}

export function addSubjectFlags(command: Command): Command {
  return addTargetFlag(command.option("--cluster", "Use the cluster's state instead of a volume"));
}

/** @throws UsageError */
export function subjectOf(invocation: Invocation): BackupSubject {
  const isCluster = invocation.flags.cluster === true;
  if (isCluster === invocation.args.length > 0) throw new UsageError("specify either VOLUME or --cluster");
  const target = new FlagReader(invocation.flags).value("--target", nonEmpty) ?? "";
  return { volume: isCluster ? "" : volumeArgument(invocation), target };
}
