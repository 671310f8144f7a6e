import type { Command } from "commander";
import type { Action } from "./invocation.js";
import { LeafCommand } from "./leaf-command.js";
import { addGlobalFlags } from "./settings.js";
import { markRareFlags, ShortHelpCommand } from "./short-help.js";

/** Runs the action of the command that was typed. */
export type Perform = (command: Command, action: Action) => Promise<void>;

/** A command's flags and the action that reads them, which the command's own module exports. */
export interface CommandDefinition {
  /** Declares the flags. */
  readonly configure?: (command: Command) => void;
  /** The text at the end of the command's help. */
  readonly helpText?: string;
  readonly run: Action;
}

/** A command that does something, as its parent's help lists it. */
export interface LeafEntry {
  /** The command's name and arguments, such as `inspect <node...>`. */
  readonly usage: string;
  readonly aliases?: readonly string[];
  readonly summary: string;
  /** What the command's own help says after the summary, without the last full stop. */
  readonly details?: string;
  /** The command that does the same. The help lists only that one, and this one stays for those who use it already. */
  readonly sameAs?: string;
  /** Imports the command's module. */
  readonly load: () => Promise<CommandDefinition>;
  /** The commands below one that also does something itself, as `token` is below `dashboard`. */
  readonly subcommands?: readonly CommandEntry[];
}

/** A command that only holds subcommands. */
export interface GroupEntry {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly summary: string;
  /** The text at the end of the group's help. */
  readonly helpText?: string;
  readonly commands: readonly LeafEntry[];
}

/** An entry in the list of tsctl's commands. */
export type CommandEntry = LeafEntry | GroupEntry;

/** Creates commands, with everything that they have in common. */
export interface CommandMaker {
  /** Creates a command that only holds others. */
  group(name: string, summary: string): Command;
  /**
   * Creates a command that does something.
   * @param usage its name and arguments, `inspect <node...>`
   * @param load returns the action, and is called only when the command is run
   * @param sameAs the command that the help lists instead of this one
   */
  leaf(parent: Command, usage: string, summary: string, load: () => Promise<Action>, sameAs?: string): Command;
}

export function commandMaker(perform: Perform): CommandMaker {
  return {
    group: (name, summary) =>
      new ShortHelpCommand(name).summary(summary).description(summary).enablePositionalOptions(),
    leaf(parent, usage, summary, load, sameAs) {
      const leaf = new LeafCommand().summary(summary).description(summary);
      const [name = "", ...args] = usage.split(" ");
      leaf.name(name);
      for (const argument of args) leaf.argument(argument);
      leaf.optionsGroup("Options:");
      leaf.action(async () => perform(leaf, await load()));
      leaf.sameAs = sameAs;
      parent.addCommand(leaf, { hidden: sameAs !== undefined });
      return leaf;
    },
  };
}

const ROOT_HELP_TEXT = `
Examples:
  tsctl setup root@host1 root@host2 root@host3
  tsctl up
  tsctl node ls
  tsctl network create shop
  tsctl service create --name web --network shop -p 80:80 --image nginx
  tsctl service ps web
  tsctl net inspect shop

Exit status: 0 success, 1 failure, 2 usage error (nothing was changed).`;

/** Creates tsctl itself, without any commands yet. */
export function rootCommand(maker: CommandMaker): Command {
  const root = maker.group("tsctl", "Manage a tswarm cluster: services, networks, tasks and nodes");
  if (root instanceof ShortHelpCommand) root.addFullHelpText(ROOT_HELP_TEXT);
  return root.addHelpText("after", '\nFor help on a command, run "tsctl COMMAND --help".');
}

/** Adds the global flags to all commands. It is called last, so that the help of each command shows the command's own flags first. */
export function addGlobalFlagsBelow(command: Command): void {
  addGlobalFlags(command);
  if (!command.parent)
    markRareFlags(command, "--socket", "--certificate", "--no-resolve", "--format", "--timeout", "--help-all");
  if (command instanceof ShortHelpCommand) command.offerFullHelp();
  for (const child of command.commands) addGlobalFlagsBelow(child);
}

/** Collects the values of a flag that may be repeated. */
export function repeated(value: string, earlier: readonly string[] | undefined): readonly string[] {
  return [...(earlier ?? []), value];
}

/** Adds a flag without a value; for update also its opposite, which switches it off again. */
export function addSwitch(command: Command, of: "create" | "update", name: string, what: string, short = ""): void {
  command.option(`${short}--${name}`, what);
  if (of === "update") command.option(`--no-${name}`, `Turn off --${name}`);
}
