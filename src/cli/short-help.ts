/**
 * Gives each command of tsctl two helps. `--help` describes what is used daily, only names what is rare, and leaves out
 * the global flags and the flags that answer a refusal. `--help-all` describes everything.
 */
import type { Command, Help, Option } from "commander";
import { fill, WrappingCommand, WrappingHelp } from "../host/wrapping-command.js";

export const GLOBAL_HEADING = "Global options:";
export const ANSWERS_HEADING = "Options that answer a refusal:";
const ALSO = "  Also: ";

/** The commands and flags that the short help only names. */
const RARE = new WeakSet<Command | Option>();

/** A command with a short and a full help. */
export class ShortHelpCommand extends WrappingCommand {
  /** Whether its --format may also be a template. The short help then describes that flag. */
  takesTemplates = false;
  /** Whether --help-all was typed. */
  showsAll = false;

  override createHelp(): Help {
    const full = super.createHelp();
    if (this.showsAll) return full;
    // Only the text is short: commander also asks this object for the names that it suggests after a typing mistake.
    full.formatHelp = () => {
      const short = new ShortHelp(this);
      short.prepareContext(full);
      return short.formatHelp(this, short);
    };
    return full;
  }

  /** Adds a text to the end of the full help and of the man page. */
  addFullHelpText(text: string): this {
    this.helpTexts.push(text);
    return this.addWrappedText("after", () => (this.showsAll ? text : ""));
  }

  /** Makes --help-all work, and names it in the last line of the short help. */
  offerFullHelp(): this {
    const what = this.parent ? "options" : "commands and options";
    this.addWrappedText("after", () => (this.showsAll ? "" : `\nFor all ${what}, run "${pathOf(this)} --help-all".`));
    return this.on("option:help-all", () => {
      this.showsAll = true;
      this.help();
    });
  }
}

class ShortHelp extends WrappingHelp {
  readonly #command: ShortHelpCommand;

  constructor(command: ShortHelpCommand) {
    super();
    this.#command = command;
  }

  /** The global flags follow the commands, so that the help begins with those. */
  override formatHelp(command: Command, helper: Help): string {
    const isGlobal = (block: string) => Number(block.startsWith(GLOBAL_HEADING));
    const blocks = super.formatHelp(command, helper).trimEnd().split("\n\n");
    return `${blocks.toSorted((a, b) => isGlobal(a) - isGlobal(b)).join("\n\n")}\n`;
  }

  /** Commander's own command "help" is left out too. */
  override visibleCommands(command: Command): Command[] {
    return super.visibleCommands(command).filter((one) => command.commands.includes(one) && !RARE.has(one));
  }

  override visibleOptions(command: Command): Option[] {
    return command.options.filter((option) => this.#isListed(option) && !RARE.has(option));
  }

  override formatItemList(heading: string, items: string[], helper: Help): string[] {
    const { commands, options } = this.#command;
    const rare = [
      ...commands.filter((one) => RARE.has(one) && one.helpGroup() === heading).map((one) => one.name()),
      ...options.filter((one) => RARE.has(one) && one.helpGroupHeading === heading).map(({ long }) => long),
    ];
    const also = fill(rare.join(", "), this.helpWidth - ALSO.length).join(`\n${" ".repeat(ALSO.length)}`);
    return super.formatItemList(heading, rare.length > 0 ? [...items, ALSO + also] : items, helper);
  }

  #isListed({ hidden, helpGroupHeading, long }: Option): boolean {
    if (hidden || helpGroupHeading === ANSWERS_HEADING) return false;
    if (helpGroupHeading !== GLOBAL_HEADING || !this.#command.parent) return true;
    return long === "--format" && this.#command.takesTemplates;
  }
}

/** Makes the short help of its parent name a command without describing it. */
export function markRareCommand(command: Command): void {
  RARE.add(command);
}

/** Makes the short help name these flags without describing them. */
export function markRareFlags(command: Command, ...names: readonly string[]): Command {
  for (const option of flagsNamed(command, names)) RARE.add(option);
  return command;
}

/** Leaves these flags out of the short help. Each must be named by the message to which it is the answer. */
export function markAnswers(command: Command, ...names: readonly string[]): Command {
  return moveFlags(command, ANSWERS_HEADING, ...names);
}

/** Lists these flags under another heading than the one under which they were declared. */
export function moveFlags(command: Command, heading: string, ...names: readonly string[]): Command {
  for (const option of flagsNamed(command, names)) option.helpGroup(heading);
  return command;
}

function flagsNamed(command: Command, names: readonly string[]): readonly Option[] {
  return names.map((name) => {
    const option = command.options.find(({ long }) => long === name);
    if (!option) throw new Error(`${command.name()} has no flag ${name}`);
    return option;
  });
}

/** Returns the words that name a command: `tsctl node ls`. */
export function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}
