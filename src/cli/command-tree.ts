/**
 * Lists the commands of tsctl, and builds commander's tree from that list. An entry has only what its parent's help shows. The flags and the action are
 * in the module that the entry loads, so that a command line pays only for the command that it names.
 */

import type { Command } from "commander";
import { BACKUP_ENTRY } from "./backup/commands.js";
import { BACKUP_TARGET_GROUP } from "./backup-target/commands.js";
import { CLUSTER_GROUP } from "./cluster/commands.js";
import {
  addGlobalFlagsBelow,
  type CommandDefinition,
  type CommandEntry,
  type CommandMaker,
  commandMaker,
  type Perform,
  rootCommand,
} from "./command-maker.js";
import { COMPLETION_GROUP } from "./completion/commands.js";
import { CONTEXT_GROUP } from "./context/commands.js";
import { DASHBOARD_ENTRY } from "./dashboard/commands.js";
import { DEBUG_GROUP } from "./debug/commands.js";
import { ENV_GROUP } from "./env/commands.js";
import { IMAGE_GROUP } from "./image/commands.js";
import { INGRESS_GROUP } from "./ingress/commands.js";
import { JOB_GROUP } from "./job/commands.js";
import { MIGRATE_GROUP } from "./migrate/commands.js";
import { NET_GROUP } from "./net/commands.js";
import { NETWORK_GROUP } from "./network/commands.js";
import { NODE_GROUP } from "./node/commands.js";
import { NOTIFY_GROUP, SILENCE_GROUP } from "./notify/commands.js";
import { CONFIG_ENTRY, SECRET_GROUP } from "./payload/commands.js";
import { RECOVERY_GROUP } from "./recovery/commands.js";
import { SERVICE_GROUP } from "./service/commands.js";
import { markRareCommand } from "./short-help.js";
import { STACK_GROUP } from "./stack/commands.js";
import { SWARM_ENTRIES } from "./swarm/commands.js";
import { CP_ENTRY, EXEC_ENTRY, PORT_FORWARD_ENTRY, RUN_ENTRY, TASK_GROUP } from "./task/commands.js";
import { PROJECT_ENTRIES } from "./up/commands.js";
import { VOLUME_GROUP } from "./volume/commands.js";

const TOP_LEVEL: readonly CommandEntry[] = [
  ...SWARM_ENTRIES,
  MIGRATE_GROUP,
  ...PROJECT_ENTRIES,
  NODE_GROUP,
  SERVICE_GROUP,
  JOB_GROUP,
  STACK_GROUP,
  TASK_GROUP,
  EXEC_ENTRY,
  RUN_ENTRY,
  PORT_FORWARD_ENTRY,
  CP_ENTRY,
  NETWORK_GROUP,
  INGRESS_GROUP,
  VOLUME_GROUP,
  BACKUP_ENTRY,
  BACKUP_TARGET_GROUP,
  RECOVERY_GROUP,
  IMAGE_GROUP,
  ENV_GROUP,
  SECRET_GROUP,
  CONFIG_ENTRY,
  CLUSTER_GROUP,
  {
    usage: "events",
    summary: "Stream real-time events from the cluster",
    load: async () => (await import("./events/follow.js")).EVENTS_COMMAND,
  },
  DASHBOARD_ENTRY,
  {
    usage: "why [service|task|node|host|stack]",
    summary: "Diagnose a stack, service, task, node or host name",
    details:
      "It shows what is wrong, and how to fix it. Without an argument, it lists the problems of the whole cluster",
    load: async () => (await import("./why/why.js")).WHY_COMMAND,
  },
  {
    usage: "top [service|task|node]",
    summary: "Show the CPU, memory and disk use of the last hour",
    details: "Without an argument, it lists all nodes and services. 100% is one CPU",
    load: async () => (await import("./top/top.js")).TOP_COMMAND,
  },
  NOTIFY_GROUP,
  SILENCE_GROUP,
  NET_GROUP,
  {
    usage: "doctor",
    summary: "Check this host and node for problems",
    load: async () => (await import("./doctor/doctor.js")).DOCTOR_COMMAND,
  },
  DEBUG_GROUP,
  CONTEXT_GROUP,
  {
    usage: "docker-context [name]",
    summary: "Point the docker CLI at tswarm on this node, or over SSH",
    details: "With NAME, it creates a docker context. Without it, it prints a shell command that sets DOCKER_HOST",
    load: async () => (await import("./context/docker-context.js")).DOCKER_CONTEXT_COMMAND,
  },
  {
    usage: "version",
    summary: "Show the tsctl and tswarmd versions",
    load: async () => (await import("./version.js")).VERSION_COMMAND,
  },
  COMPLETION_GROUP,
];

interface Section {
  readonly heading: string;
  /** The names of the commands that the short help describes, separated by spaces. */
  readonly daily: string;
  /** Those of the commands that it only names. */
  readonly rare: string;
}

/** The order of the top-level commands in the help. Each of them must stand here once. */
const SECTIONS: readonly Section[] = [
  {
    heading: "Compose projects:",
    daily: "up ps logs exec run restart down env",
    rare: "stop start kill pull build config port port-forward cp",
  },
  { heading: "Diagnostics:", daily: "why top net doctor dashboard", rare: "events notify silence debug" },
  {
    heading: "Services and data:",
    daily: "service stack ingress volume backup secret",
    rare: "task job network image backup-target recovery",
  },
  {
    heading: "Cluster:",
    daily: "setup node upgrade context",
    rare: "init join join-token leave info update ca unlock unlock-key cluster migrate docker-context version completion",
  },
];

/** The entries to declare, each with its definition if that was loaded. Groups have none, nor have commands that are only listed in a help. */
export type LoadedCommands = ReadonlyMap<CommandEntry, CommandDefinition | undefined>;

/** Loads the commands that a command line can reach. @param words the command line; without it, all commands are loaded */
export async function loadCommands(words?: readonly string[]): Promise<LoadedCommands> {
  const loaded = new Map<CommandEntry, CommandDefinition | undefined>();
  const visit = async (entries: readonly CommandEntry[], rest: readonly string[] | undefined) => {
    // When flags come first, any later word may be the command, and the help or a suggestion may need the names of all its siblings.
    const first = entries.find((entry) => isNamed(entry, rest?.[0]));
    for (const entry of first ? [first] : entries) {
      loaded.set(entry, undefined);
      const position = rest?.findIndex((word) => isNamed(entry, word)) ?? 0;
      if (position < 0) continue;
      if (!("commands" in entry)) loaded.set(entry, await entry.load());
      await visit("commands" in entry ? entry.commands : (entry.subcommands ?? []), rest?.slice(position + 1));
    }
  };
  await visit(TOP_LEVEL, words);
  return loaded;
}

/** Builds tsctl with the commands that were loaded. */
export function buildCommandTree(perform: Perform, loaded: LoadedCommands): Command {
  const maker = commandMaker(perform);
  const program = rootCommand(maker);
  for (const { heading, daily, rare } of SECTIONS) {
    program.commandsGroup(heading);
    addEntries(program, maker, daily.split(" ").flatMap(entriesNamed), loaded);
    const described = program.commands.length;
    addEntries(program, maker, rare.split(" ").flatMap(entriesNamed), loaded);
    for (const command of program.commands.slice(described)) markRareCommand(command);
  }
  addHelpCommand(program);
  addGlobalFlagsBelow(program);
  return program;
}

/** Adds those of the entries that were loaded to a parent command, with their subcommands and flags. */
function addEntries(
  parent: Command,
  maker: CommandMaker,
  entries: readonly CommandEntry[],
  loaded: LoadedCommands,
): void {
  for (const entry of entries) {
    if (!loaded.has(entry)) continue;
    if ("commands" in entry) {
      const group = maker.group(entry.name, entry.summary).aliases(entry.aliases ?? []);
      if (entry.helpText) group.addHelpText("after", entry.helpText);
      parent.addCommand(addHelpCommand(group));
      addEntries(group, maker, entry.commands, loaded);
    } else {
      const leaf = maker.leaf(parent, entry.usage, entry.summary, async () => (await entry.load()).run, entry.sameAs);
      leaf.aliases(entry.aliases ?? []);
      if (entry.details) leaf.description(`${entry.summary}. ${entry.details}.`);
      const definition = loaded.get(entry);
      definition?.configure?.(leaf);
      if (entry.sameAs) leaf.addHelpText("after", `\nThe usual command for this is "${entry.sameAs}".`);
      if (definition?.helpText) leaf.addHelpText("after", definition.helpText);
      if (entry.subcommands)
        addEntries(addHelpCommand(leaf.enablePositionalOptions()), maker, entry.subcommands, loaded);
    }
  }
}

function addHelpCommand(group: Command): Command {
  return group.helpCommand("help [command]", "Show help for a command");
}

/** Returns the top-level entries that have this name or alias: one, or none. */
function entriesNamed(word: string): readonly CommandEntry[] {
  return TOP_LEVEL.filter((entry) => isNamed(entry, word));
}

function isNamed(entry: CommandEntry, word: string | undefined): boolean {
  const name = "commands" in entry ? entry.name : entry.usage.split(" ", 1)[0];
  return word === name || (entry.aliases ?? []).some((alias) => alias === word);
}
