/** Formats the help of tsctl and tswarmd for the width of the terminal. */
import { type AddHelpTextPosition, Command, Help } from "commander";

const DEFAULT_COLUMNS = 80;
const MIN_COLUMNS = 40;
/** The column of the flags shrinks so that their descriptions have this much room. */
const DESCRIPTION_COLUMNS = 46;
const MIN_TERM_COLUMNS = 6;
const GAP = "  ";

/** A command whose help fits the terminal, or 80 columns when the output is not a terminal. Its subcommands are of this class too. */
export class WrappingCommand extends Command {
  /** The texts that were added to the help, not wrapped. Indented lines are shell commands; all others are prose. */
  readonly helpTexts: string[] = [];

  override createCommand(name?: string): Command {
    return new WrappingCommand(name);
  }

  override createHelp(): Help {
    return Object.assign(new WrappingHelp(), this.configureHelp());
  }

  override addHelpText(position: AddHelpTextPosition, text: Parameters<Command["addHelpText"]>[1] | string): this {
    if (typeof text !== "string") return super.addHelpText(position, text);
    this.helpTexts.push(text);
    return this.addWrappedText(position, () => text);
  }

  /** Adds a text that is chosen when the help is printed, and is not among the `helpTexts`. */
  protected addWrappedText(position: AddHelpTextPosition, text: () => string): this {
    return super.addHelpText(position, ({ error }) => {
      const { getErrHelpWidth, getOutHelpWidth } = this.configureOutput();
      return wrapText(text(), usableColumns(error ? getErrHelpWidth?.() : getOutHelpWidth?.()));
    });
  }
}

/** Commander stops wrapping when one flag is long. This puts the description of such a flag on the next line instead. */
export class WrappingHelp extends Help {
  override helpWidth = DEFAULT_COLUMNS;

  override prepareContext({ helpWidth }: { helpWidth?: number }): void {
    this.helpWidth = usableColumns(helpWidth);
  }

  override commandUsage(command: Command): string {
    return fill(`Usage: ${super.commandUsage(command)}`, this.helpWidth, GAP.repeat(2))
      .join("\n")
      .slice("Usage: ".length);
  }

  override subcommandTerm(command: Command): string {
    return command.name();
  }

  override padWidth(command: Command, helper: Help): number {
    const room = this.helpWidth - DESCRIPTION_COLUMNS - 2 * GAP.length;
    return Math.min(super.padWidth(command, helper), Math.max(room, MIN_TERM_COLUMNS));
  }

  override formatItem(term: string, termWidth: number, description: string): string {
    if (description === "") return GAP + term;
    const indent = " ".repeat(termWidth + 2 * GAP.length);
    const text = fill(description, this.helpWidth - indent.length).join(`\n${indent}`);
    return GAP + (term.length > termWidth ? `${term}\n${indent}` : term.padEnd(termWidth) + GAP) + text;
  }
}

function usableColumns(reported: number | undefined): number {
  return Math.max(reported || DEFAULT_COLUMNS, MIN_COLUMNS);
}

/** Refills the paragraphs of a text. A long shell command is continued with a backslash, so that it can still be pasted. */
export function wrapText(text: string, columns = DEFAULT_COLUMNS): string {
  const wrapLine = (line: string): string => {
    if (line.length <= columns) return line;
    if (!line.startsWith(" ")) return fill(line, columns).join("\n");
    return fill(line, columns - " \\".length, GAP.repeat(3), / (?=-|\| |&& )/).join(" \\\n");
  };
  return text
    .replace(/^\S.*(?:\n\S.*)+/gm, (paragraph) => paragraph.replaceAll("\n", " "))
    .split("\n")
    .map(wrapLine)
    .join("\n");
}

/** Breaks a text into lines, of which all but the first are indented. A word that is longer than a line is broken only after a comma. */
export function fill(text: string, columns: number, indent = "", separator = / /): string[] {
  const lines: string[] = [];
  for (const word of text.split(separator)) {
    const isTooLong = indent === "" && word.length > columns;
    for (const [at, part] of (isTooLong ? word.split(/(?<=,)/) : [word]).entries()) {
      const longer = `${lines.at(-1)}${at === 0 ? " " : ""}${part}`;
      if (lines.length === 0) lines.push(part);
      else if (longer.length <= columns) lines[lines.length - 1] = longer;
      else lines.push(indent + part);
    }
  }
  return lines;
}
