import type { Command } from "commander";
import {
  addGlobalFlagsBelow,
  type CommandMaker,
  commandMaker,
  type Perform,
  repeated,
  rootCommand,
} from "./command-maker.js";
import { addClusterCommands } from "./commands/cluster.js";
import { addCompletionCommands } from "./commands/completion.js";
import { addContextCommands } from "./commands/context.js";
import { addDebugCommands } from "./commands/debug.js";
import { addExecCommand } from "./commands/exec.js";
import { withTemplates } from "./commands/flags.js";
import { addNetCommands } from "./commands/net.js";
import { addNetworkCommands } from "./commands/network.js";
import { addNodeCommands } from "./commands/node.js";
import { addConfigCommands, addSecretCommands } from "./commands/payload.js";
import { addServiceCommands } from "./commands/service.js";
import { addStackCommands } from "./commands/stack.js";
import { addSwarmCommands } from "./commands/swarm.js";
import { addTaskCommands } from "./commands/task.js";
import { addVolumeCommands } from "./commands/volume.js";

/** Declares all commands and flags of tsctl. The code of each command is loaded only when it runs. */
export function buildProgram(perform: Perform): Command {
  const maker = commandMaker(perform);
  const program = rootCommand(maker);
  program.commandsGroup("Swarm:");
  addSwarmCommands(program, maker);
  program.commandsGroup("Cluster:");
  addNodeCommands(program, maker);
  addServiceCommands(program, maker);
  addStackCommands(program, maker);
  addTaskCommands(program, maker);
  addExecCommand(program, maker);
  addNetworkCommands(program, maker);
  addVolumeCommands(program, maker);
  addSecretCommands(program, maker);
  addConfigCommands(program, maker);
  addClusterCommands(program, maker);
  addEventsCommand(program, maker);
  program.commandsGroup("Kernel:");
  addNetCommands(program, maker);
  addDoctorCommand(program, maker);
  program.commandsGroup("Managers:");
  addBackupCommand(program, maker);
  addDebugCommands(program, maker);
  program.commandsGroup("Other:");
  addContextCommands(program, maker);
  addVersionCommand(program, maker);
  addCompletionCommands(program, maker);
  program.helpCommand("help [command]", "show help for a command");
  addGlobalFlagsBelow(program);
  return program;
}

export function addVersionCommand(program: Command, maker: CommandMaker): void {
  maker.leaf(
    program,
    "version",
    "Show the versions of tsctl and, when it answers, of tswarmd",
    async () => (await import("./version.js")).version,
  );
}

function addEventsCommand(program: Command, maker: CommandMaker): void {
  withTemplates(
    maker.leaf(
      program,
      "events",
      "Show what changes in the cluster, from now on",
      async () => (await import("./events/follow.js")).showEvents,
    ),
  ).option(
    "-f, --filter <key=value>",
    "only events with type=, event=, node=, service=, network=, secret= or config= (may be repeated; values of one key are alternatives)",
    repeated,
  );
}

export function addDoctorCommand(program: Command, maker: CommandMaker): void {
  maker
    .leaf(
      program,
      "doctor",
      "Probe what this host can do, whether tswarmd answers, and how safe this node stands",
      async () => (await import("./doctor/doctor.js")).doctor,
    )
    .option("--before-install", "look at what an installation needs, and for no daemon")
    .addHelpText(
      "after",
      "\nWorks without a running tswarmd. Probes run in namespaces of their own; without root they say so.",
    );
}

function addBackupCommand(program: Command, maker: CommandMaker): void {
  maker
    .leaf(
      program,
      "backup <file>",
      "Write all that the manager of this host has into one sealed file, while it runs",
      async () => (await import("./backup/write.js")).writeBackup,
    )
    .option(
      "--key-file <path>",
      "file with the key that seals it, made when there is none (default a key that is shown)",
    )
    .addHelpText(
      "after",
      `
"tswarmd restore" brings it back on a host without a node: see "Backup and restore" in docs/raft.md.

Example:
  tsctl backup --key-file /root/backup.key /backup/swarm-$(date +%F)`,
    );
}
