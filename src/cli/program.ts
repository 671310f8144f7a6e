/**
 * Declares tsctl with all flags, for man pages and for programs that embed its commands. Importing this module loads every command, so
 * tsctl itself must not: it uses command-tree.ts, and its bundle cannot contain a top-level await.
 */
import type { Command } from "commander";
import type { Perform } from "./command-maker.js";
import { buildCommandTree, loadCommands } from "./command-tree.js";
import { completionModel } from "./completion/model.js";
import { SCRIPTS } from "./completion/scripts.js";

const ALL_COMMANDS = await loadCommands();

/** Declares all commands and flags of tsctl. */
export function buildProgram(perform: Perform): Command {
  return buildCommandTree(perform, ALL_COMMANDS);
}

/** Generates the completion script for a shell from the command tree. */
export function completionScript(shell: keyof typeof SCRIPTS): string {
  return SCRIPTS[shell](completionModel(buildProgram(async () => undefined)));
}
