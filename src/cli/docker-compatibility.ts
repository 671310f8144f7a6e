/** Handles what users of `docker` type by habit: commands that are the same here are run, and for others the message says what to type instead. */
import type { Command } from "commander";
import { GLOBAL_FLAGS } from "./settings.js";

/** The commands of `docker swarm`, which are top-level commands of tsctl. */
const SWARM_COMMANDS: ReadonlySet<string> = new Set([
  ...["ca", "init", "join", "join-token", "leave", "unlock", "unlock-key", "update"],
]);

const ALTERNATIVES: Readonly<Record<string, string>> = {
  attach: 'a program\'s output is shown by "tsctl service logs -f SERVICE", a shell is opened by "tsctl exec TASK sh"',
  build: 'images are built by "docker build" and pushed to a registry, from which all nodes pull them',
  compose: 'type "tsctl stack deploy -c compose.yaml NAME": the same files, for the whole cluster',
  container: 'containers of services are tasks: "tsctl task ls" lists them, "tsctl node ps" those of this node',
  images: 'type "tsctl image ls" for the images of all nodes',
  inspect: 'say of what: "tsctl service inspect NAME", or node, task, network, secret, config, volume',
  kill: 'a service ends with "tsctl service rm NAME", its tasks with "tsctl service scale NAME=0"',
  logs: 'type "tsctl service logs SERVICE", or "tsctl task logs TASK"',
  ps: 'type "tsctl task ls" for all tasks, "tsctl node ps" for those of this node, "tsctl service ps SERVICE" for a service\'s',
  pull: 'each node pulls the images that its tasks need; "docker pull" does it before',
  restart: 'type "tsctl service update --force SERVICE": its tasks are replaced one after the other',
  rm: 'say of what: "tsctl service rm NAME", or node, network, secret, config, volume',
  rmi: 'unused images are removed by "tsctl image prune", any image of a node by "docker rmi" there',
  run: 'type "tsctl service create --name NAME --image IMAGE -- ARGS"',
  scale: 'type "tsctl service scale SERVICE=REPLICAS"',
  start: 'type "tsctl service scale SERVICE=1"',
  stats: 'type "tsctl task stats"',
  stop: 'a service rests with "tsctl service scale SERVICE=0"',
  swarm: 'the commands of "docker swarm" are tsctl\'s own: "tsctl init", "tsctl join", "tsctl join-token worker" …',
  system: 'type "tsctl info", or "tsctl doctor"',
  top: 'type "tsctl task top TASK"',
};

/** The flags with a value that may come before the command. */
const FLAGS_WITH_VALUE: ReadonlySet<string | undefined> = new Set(
  GLOBAL_FLAGS.filter(({ required }) => required).flatMap(({ short, long }) => [short, long]),
);

/** Returns the position of the command's first word. */
function commandAt(args: readonly string[]): number {
  let at = 0;
  while (args[at]?.startsWith("-")) at += FLAGS_WITH_VALUE.has(args[at]) ? 2 : 1;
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
  return args[at] === "swarm" && SWARM_COMMANDS.has(args[at + 1] ?? "") ? args.toSpliced(at, 1) : args;
}

/** Returns what to type instead of an unknown command; undefined for a command that docker does not know either. */
export function alternativeToCommand(word: string, args: readonly string[]): string | undefined {
  if (word !== args[commandAt(args)]) return undefined;
  return Object.hasOwn(ALTERNATIVES, word) ? ALTERNATIVES[word] : undefined;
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
