/** Defines the flags that name a project and its files. project-flags.ts reads them, and loads the parser for that. */
import type { Command } from "commander";
import { repeated } from "../command-maker.js";

export function addProjectFlags(command: Command, fileFlag = "-f, --file"): Command {
  return command
    .option(
      `${fileFlag} <path>`,
      "Compose file, or - for standard input (default: compose.yaml and its override file) (repeatable)",
      repeated,
    )
    .option("-p, --project-name <name>", "Name of the stack (default: name: in the file, or the folder's)")
    .option("--project-directory <path>", "Folder in which relative paths begin (default: that of the first file)")
    .option("--env-file <path>", "File of variables for interpolation (default: .env) (repeatable)", repeated);
}

/** Adds --profile too, for the commands that choose among a project's services. */
export function addServicesFlags(command: Command, fileFlag?: string): Command {
  const description = "Enable a profile, or * for all (repeatable)";
  return addProjectFlags(command, fileFlag).option("--profile <profile>", description, repeated);
}
