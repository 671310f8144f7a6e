/** Adapts tsctl's command tree to the released functions that each added one group of commands. */
import type { Command } from "commander";
import {
  addGlobalFlagsBelow,
  type CommandMaker,
  commandMaker,
  type Perform,
  rootCommand,
} from "../cli/command-maker.js";
import { addEntries, entriesNamed, loadCommands } from "../cli/command-tree.js";
import { SWARM_ENTRIES } from "../cli/swarm/commands.js";

const ALL_COMMANDS = await loadCommands();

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
