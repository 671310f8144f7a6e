/** Finds the project whose variables a command of `tsctl env` is about. */
import type { Command } from "commander";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { checkProjectName } from "../up/project.js";
import { searchProject } from "../up/project-flags.js";

export function addProjectFlag(command: Command): Command {
  return command.option("-p, --project-name <name>", "Name of the project (default: the project in this folder)");
}

/** @throws UsageError */
export async function projectName(invocation: Invocation): Promise<string> {
  const name =
    new FlagReader(invocation.flags).value("--project-name", checkProjectName) ??
    (await searchProject(invocation))?.name;
  if (name !== undefined) return name;
  throw new UsageError(
    "cannot tell which project is meant, because there is no Compose file in this folder or above it; name the project with --project-name",
  );
}

/** Returns the arguments with which a suggested command means the same project. */
export function projectArguments({ flags }: Invocation, project: string): readonly string[] {
  return flags.projectName === undefined ? [] : ["-p", project];
}
