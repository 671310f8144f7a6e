/** Handles what users of `docker` type by habit: commands that are the same here are run, and for others the message says what to type instead. */

import type { Command } from "commander";
import { GLOBAL_FLAGS } from "./settings.js";
import { PROJECT_ENTRIES } from "./up/commands.js";
import { answerToComposeFlag, NO_WATCH } from "./up/compose-flags.js";

/** The commands of `docker swarm`, which are top-level commands of tsctl. */
const SWARM_COMMANDS: ReadonlySet<string> = new Set([
  "ca",
  "init",
  "join",
  "join-token",
  "leave",
  "unlock",
  "unlock-key",
  "update",
]);

/** The commands of `docker compose` that work on a project's folder. */
const PROJECT_COMMANDS: readonly string[] = PROJECT_ENTRIES.map(({ usage }) => usage.split(" ", 1)[0]!);

/** The commands of Compose that tsctl has too, but without the flags that name a project. */
const CLUSTER_WIDE: readonly string[] = ["exec", "cp", "events", "top", "version"];
const CONFIG_SUBCOMMANDS: readonly string[] = ["create", "ls", "list", "inspect", "rm", "remove", "help"];

const ALTERNATIVES: Readonly<Record<string, string>> = {
  attach: `to follow the output, run "tsctl service logs -f SERVICE"; to open a shell, run "tsctl exec TASK sh"`,
  compose: `leave out the word "compose", as in "tsctl up"; the Compose commands that tsctl has are ${PROJECT_COMMANDS.join(", ")}, config, exec, run and cp`,
  create: 'to deploy a Compose project, run "tsctl up"; to create one service, run "tsctl service create"',
  container:
    'to list the containers of all services, run "tsctl task ls"; to list those on this node, run "tsctl node ps"',
  images: 'to list the images of all nodes, run "tsctl image ls"',
  inspect:
    'put the object type first, as in "tsctl service inspect NAME"; other types are node, task, network, secret, config and volume',
  ls: 'to list projects and stacks, run "tsctl stack ls"; to list services, run "tsctl service ls"',
  pause:
    'to stop a service of a Compose project, run "tsctl stop SERVICE"; to pause a scheduled job, run "tsctl job pause JOB"',
  push: 'to send an image to the cluster, run "tsctl image push IMAGE"',
  rm: 'put the object type first, as in "tsctl service rm NAME"; other types are node, network, secret, config and volume; tasks that have ended are removed automatically',
  rmi: 'use "tsctl image prune" for unused images, or "docker rmi" on a node for any image',
  rollback:
    'to roll back a project or a stack, run "tsctl stack rollback STACK"; to roll back one service, run "tsctl service rollback SERVICE"',
  scale: 'use "tsctl service scale SERVICE=REPLICAS"',
  stats: 'use "tsctl task stats"',
  swarm: 'leave out the word "swarm", as in "tsctl init", "tsctl join" or "tsctl join-token worker"',
  system: 'use "tsctl info" or "tsctl doctor"',
  unpause:
    'to start a service of a Compose project, run "tsctl start SERVICE"; to resume a scheduled job, run "tsctl job resume JOB"',
  volumes: 'to list the volumes of all nodes, run "tsctl volume ls"',
  wait: 'to run a command and get its exit status, use "tsctl run SERVICE"',
  watch: NO_WATCH,
};

/** Subcommands that people guess, although docker does not have them either. */
const GUESSED_SUBCOMMANDS: Readonly<Record<string, string>> = {
  "node drain": 'use "tsctl node update --availability drain NODE"',
  "service exec": 'use "tsctl exec SERVICE COMMAND"',
  "service restart": 'use "tsctl service update --force SERVICE"',
  "service stop": 'use "tsctl service scale SERVICE=0", or "tsctl stop SERVICE" in the folder of a Compose project',
};

/** Compose takes these before its command. */
const PROJECT_FLAG = /^(?:-[fp]|--(?:file|project-name|project-directory|env-file|profile))$/;

/** The flags with a value that may come before the command. */
const FLAGS_WITH_VALUE: ReadonlySet<string | undefined> = new Set([
  ...GLOBAL_FLAGS.filter(({ required }) => required).flatMap(({ short, long }) => [short, long]),
  "--ansi",
  "--parallel",
  "--progress",
]);

/** Returns the position of the command's first word. */
export function commandAt(args: readonly string[]): number {
  let at = 0;
  while (args[at]?.startsWith("-")) at += FLAGS_WITH_VALUE.has(args[at]) || PROJECT_FLAG.test(args[at]!) ? 2 : 1;
  return at;
}

/**
 * Translates docker's form of a command: `tsctl swarm init` is `tsctl init`, `tsctl help service create` is `tsctl service create --help`, `tsctl
 * --version` is `tsctl version`.
 */
export function translateDockerArguments(args: readonly string[]): readonly string[] {
  const at = commandAt(args);
  if (args.length === 1 && /^(?:--version|-v)$/.test(args[0]!)) return ["version"];
  // Docker and git show the help of a whole command path this way; commander's own help stops at the first word.
  if (args[at] === "help" && args.length > at + 1) return [...args.toSpliced(at, 1), "--help"];
  if (args[at] === "compose" && isOfProject(args.toSpliced(at, 1)))
    return translateDockerArguments(args.toSpliced(at, 1));
  if (isOfProject(args)) return asProjectCommand(args[at]!, args.slice(0, at), args.slice(at + 1));
  return args[at] === "swarm" && SWARM_COMMANDS.has(args[at + 1] ?? "") ? args.toSpliced(at, 1) : args;
}

function isOfProject(args: readonly string[]): boolean {
  const [command = "", next = ""] = args.slice(commandAt(args));
  return command === "config" ? !CONFIG_SUBCOMMANDS.includes(next) : [...PROJECT_COMMANDS, "run"].includes(command);
}

/** Puts the flags behind the command. There, -f, -n and -s may mean something else, and --timeout 30 is Compose's. */
function asProjectCommand(command: string, before: readonly string[], after: readonly string[]): readonly string[] {
  const stops = ["stop", "restart", "up", "down"].includes(command);
  const isSeconds = (word: string, at: number) =>
    stops && /^--timeout=\d+$/.test(word === "--timeout" ? `${word}=${after[at + 1]}` : word);
  return [
    command,
    ...before.map((word) =>
      word
        .replace(/^-f(?:=?(.+))?$/, (_, path) => (path ? `--file=${path}` : "--file"))
        .replace(/^-n$/, "--no-resolve")
        .replace(/^-s(.*)$/, (all, address) =>
          command !== "kill" ? all : address ? `--socket=${address}` : "--socket",
        ),
    ),
    ...after.map((word, at) => (isSeconds(word, at) ? word.replace("--", "--stop-") : word)),
  ];
}

export function alternativeToComposeFlag(args: readonly string[], option: string): string | undefined {
  const [command = "", next = ""] = args.slice(commandAt(args));
  // An unknown short flag is reported together with those behind it, as in -tv.
  const flag = option.startsWith("--") ? option : option.slice(0, 2);
  if (command === "config" && CONFIG_SUBCOMMANDS.includes(next)) return undefined;
  if (CLUSTER_WIDE.includes(command) && PROJECT_FLAG.test(flag) && !(command === "version" && args[0] === command))
    return command === "exec" || command === "cp"
      ? `"tsctl ${command}" does not have this flag; leave the flag out, and give the service's full name, such as shop_web; for the short name to work, select the project with the environment variable COMPOSE_PROJECT_NAME or COMPOSE_FILE`
      : `"tsctl ${command}" does not read Compose files; leave this flag out`;
  const isOfCompose = [...PROJECT_COMMANDS, ...CLUSTER_WIDE, "run", "config"].includes(command);
  return isOfCompose ? answerToComposeFlag(command, flag) : undefined;
}

/** Returns what to type instead of an unknown command; undefined for a command that docker does not know either. */
export function alternativeToCommand(word: string, args: readonly string[]): string | undefined {
  if (word !== args[commandAt(args)]) return undefined;
  return Object.hasOwn(ALTERNATIVES, word) ? ALTERNATIVES[word] : undefined;
}

/** Returns the whole message for a subcommand that tsctl does not have; undefined where there is nothing to advise. */
export function answerToSubcommand(args: readonly string[]): string | undefined {
  const typed = args.slice(commandAt(args), commandAt(args) + 2).join(" ");
  return Object.hasOwn(GUESSED_SUBCOMMANDS, typed)
    ? `unknown command ${typed}; ${GUESSED_SUBCOMMANDS[typed]}`
    : undefined;
}

/**
 * Returns the flag to use instead of an unknown one. When a service is changed, each list has one flag to add to it and one to remove from it; the
 * one that adds is meant.
 */
export function alternativeToOption(program: Command, args: readonly string[], option: string): string | undefined {
  let command = program;
  for (const word of args) {
    const next = command.commands.find((one) => one.name() === word || one.aliases().includes(word));
    if (next) command = next;
  }
  const name = option.split("=", 1)[0]!;
  const long = { "-e": "--env", "-p": "--publish", "-l": "--label" }[name] ?? name;
  return command.options.some((one) => one.long === `${long}-add`) ? `${long}-add` : undefined;
}
