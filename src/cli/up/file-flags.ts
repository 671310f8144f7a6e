/** Defines the flags that name a project and its files. project-flags.ts reads them, and loads the parser for that. */
import type { Command } from "commander";
import { repeated } from "../command-maker.js";

export function addProjectFlags(command: Command, fileFlag = "-f, --file"): Command {
  return command
    .option(
      `${fileFlag} <path>`,
      "Compose file, or - for standard input (repeatable; default: compose.yaml and its override file)",
      repeated,
    )
    .option("-p, --project-name <name>", "Name of the stack (default: the file's top-level name, or the folder's name)")
    .option(
      "--project-directory <path>",
      "Base folder for relative paths (default: the folder of the first Compose file)",
    )
    .option("--env-file <path>", "File of variables for interpolation (repeatable; default: .env)", repeated);
}

/** Adds --profile too, for the commands that choose among a project's services. */
export function addServicesFlags(command: Command, fileFlag?: string): Command {
  const description = "Enable a profile, or * for all (repeatable)";
  return addProjectFlags(command, fileFlag).option("--profile <profile>", description, repeated);
}
