/**
 * Declares tsctl or a part of it with all flags, for man pages and for programs that embed its commands. Importing this module loads every command, so
 * tsctl itself must not: it uses command-tree.ts, and its bundle cannot contain a top-level await.
 */
import type { Command } from "commander";
import { addGlobalFlagsBelow, type CommandMaker, commandMaker, type Perform, rootCommand } from "./command-maker.js";
import { addEntries, buildCommandTree, entriesNamed, loadCommands } from "./command-tree.js";
import { completionModel } from "./completion/model.js";
import { SCRIPTS } from "./completion/scripts.js";
import { SWARM_ENTRIES } from "./swarm/commands.js";

const ALL_COMMANDS = await loadCommands();

/** Declares all commands and flags of tsctl. */
export function buildProgram(perform: Perform): Command {
  return buildCommandTree(perform, ALL_COMMANDS);
}

/** Generates the completion script for a shell from the command tree. */
export function completionScript(shell: keyof typeof SCRIPTS): string {
  return SCRIPTS[shell](completionModel(buildProgram(async () => undefined)));
}

/** The names of the top-level commands that {@link buildPart} builds. */
const PARTS = "node service svc stack task exec network volume secret config context net debug".split(" ");

/**
 * Builds tsctl with only one group of commands.
 * @param word the first word of the command line
 * @returns undefined when the word is not one of {@link PARTS}
 */
export async function buildPart(perform: Perform, word: string | undefined): Promise<Command | undefined> {
  if (word === undefined || !PARTS.includes(word)) return undefined;
  const maker = commandMaker(perform);
  const program = rootCommand(maker);
  commandAdder(word)(program, maker);
  addGlobalFlagsBelow(program);
  return program;
}

/** Adds `init`, `join` and the other commands of `docker swarm` to a parent command. */
export function addSwarmCommands(program: Command, maker: CommandMaker): void {
  addEntries(program, maker, SWARM_ENTRIES, ALL_COMMANDS);
}

/** Adds `node` and its subcommands to a parent command. */
export const addNodeCommands = commandAdder("node");
/** Adds `service` and its subcommands to a parent command. */
export const addServiceCommands = commandAdder("service");
/** Adds `task` and its subcommands to a parent command. */
export const addTaskCommands = commandAdder("task");
/** Adds `network` and its subcommands to a parent command. */
export const addNetworkCommands = commandAdder("network");
/** Adds `secret` and its subcommands to a parent command. */
export const addSecretCommands = commandAdder("secret");
/** Adds `config` and its subcommands to a parent command. */
export const addConfigCommands = commandAdder("config");
/** Adds `cluster` and its subcommands to a parent command. */
export const addClusterCommands = commandAdder("cluster");
/** Adds `net` and its subcommands to a parent command. */
export const addNetCommands = commandAdder("net");
/** Adds `debug` and its subcommands to a parent command. */
export const addDebugCommands = commandAdder("debug");
/** Adds `completion` and its subcommands to a parent command. */
export const addCompletionCommands = commandAdder("completion");
/** Adds `doctor` to a parent command. */
export const addDoctorCommand = commandAdder("doctor");
/** Adds `version` to a parent command. */
export const addVersionCommand = commandAdder("version");
/** Adds `leave` to a parent command. */
export const addLeave = commandAdder("leave");
/** Adds `update` to a parent command. */
export const addUpdate = commandAdder("update");
/** Adds `unlock` to a parent command. */
export const addUnlock = commandAdder("unlock");
/** Adds `unlock-key` to a parent command. */
export const addUnlockKey = commandAdder("unlock-key");

function commandAdder(name: string): (parent: Command, maker: CommandMaker) => void {
  return (parent, maker) => addEntries(parent, maker, entriesNamed(name), ALL_COMMANDS);
}
