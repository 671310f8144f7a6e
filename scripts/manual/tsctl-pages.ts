/** Generates tsctl.1, and tsctl-GROUP.1 for each group of commands, from the command tree. */
import type { Command, Option } from "commander";
import { WrappingCommand } from "../../src/host/wrapping-command.js";
import { bold, definition, escaped, literal, page } from "./roff.js";
import { commandsFrom, isRunnable, ownFlags, pathOf, sentencesOf, TSCTL, usageOf } from "./tsctl-commands.js";

const ENVIRONMENT = {
  TSWARM_HOST: "Default for --socket",
  SWARM_SOCKET: "Default for --socket if TSWARM_HOST is not set",
  TSWARM_CERTIFICATE: "Default for --certificate",
  TSWARM_CONTEXT: "Default for --context",
  TSWARM_CONFIG: "Directory of contexts.json (default: ~/.config/tswarm)",
  NO_COLOR: "Disable colored output",
};

const EXIT_STATUS = {
  0: "Success",
  1: "Failure: the cluster rejected the request, an object does not exist, or tswarmd is unreachable",
  2: "Usage error; nothing was changed",
  3: "With --exit-code: net inspect found drift or got an incomplete response, or stack diff found a difference",
  130: "Ctrl-C ended the command; its message says whether the operation continues in the cluster",
};

const FILES = {
  "/run/tswarm/manager/swarmd.sock": "Control socket of the manager",
  "/run/tswarm/tswarmd.sock": "Socket of the daemon; root only",
  "/run/tswarm/info.sock": "Read-only node information, for the group of the manager's user",
};

const TSCTL_EXAMPLES = helpTextOf(TSCTL).match(/(?<=^ +)tsctl .*/gm) ?? [];

/** Returns the text of each page by its file name. */
export function tsctlPages(version: string): Map<string, string> {
  const groups = TSCTL.commands.filter(({ commands }) => commands.length > 0);
  const pages = groups.map((group) => [`tsctl-${group.name()}.1`, groupPage(group, version)] as const);
  return new Map([["tsctl.1", mainPage(groups, version)], ...pages]);
}

function mainPage(groups: readonly Command[], version: string): string {
  const commands = TSCTL.commands.filter(({ commands: below }) => below.length === 0);
  const description = `${TSCTL.description()}. tsctl connects to a manager's control socket, and to the daemon of this node.`;
  return page({ name: "tsctl", section: 1, version }, [
    ["NAME", escaped("tsctl - manage a tswarm cluster")],
    ["SYNOPSIS", `${bold("tsctl")} [\\fIoptions\\fR] \\fIcommand\\fR [\\fIargument\\fR ...]`],
    ["DESCRIPTION", escaped(description)],
    ["GLOBAL OPTIONS", TSCTL.options.map(({ flags, description: text }) => definition(flags, text)).join("")],
    ["COMMANDS", commands.map(commandText).join("")],
    ["MANAGEMENT COMMANDS", groups.map((group) => definition(`tsctl-${group.name()}(1)`, group.summary())).join("")],
    ["ENVIRONMENT", definitions(ENVIRONMENT)],
    ["EXIT STATUS", definitions(EXIT_STATUS)],
    ["FILES", definitions(FILES)],
    ["EXAMPLES", literal(TSCTL_EXAMPLES)],
    ["SEE ALSO", `${bold("tswarmd")}(8)`],
  ]);
}

function groupPage(group: Command, version: string): string {
  const name = `tsctl-${group.name()}`;
  return page({ name, section: 1, version }, [
    ["NAME", escaped(`${name} - ${group.summary().charAt(0).toLowerCase()}${group.summary().slice(1)}`)],
    ["SYNOPSIS", `${bold(pathOf(group))} \\fIcommand\\fR [\\fIoptions\\fR] [\\fIargument\\fR ...]`],
    ["DESCRIPTION", introduction(group) + footer(group)],
    ["COMMANDS", commandsFrom(group).filter(isRunnable).map(commandText).join("")],
    ["SEE ALSO", `${bold("tsctl")}(1) for the global options and the exit status`],
  ]);
}

function commandText(command: Command): string {
  return `.SS ${escaped(usageOf(command))}\n${introduction(command)}${flagList(ownFlags(command))}${footer(command)}`;
}

function introduction(command: Command): string {
  const aliases = command.aliases().map((alias) => `${pathOf(command.parent!)} ${alias}`);
  return escaped(`${sentencesOf(command)}${aliases.length > 0 ? ` Aliases: ${aliases.join(", ")}.` : ""}\n`);
}

/** Lists flags under the headings of their help groups. */
function flagList(options: readonly Option[]): string {
  const headings = new Set(options.map(({ helpGroupHeading }) => helpGroupHeading));
  const groups = [...headings].map((heading = "Options:") => {
    const members = options.filter(({ helpGroupHeading = "Options:" }) => helpGroupHeading === heading);
    const title = heading === "Options:" ? "" : `.PP\n\\fI${escaped(heading)}\\fR\n`;
    return title + members.map(({ flags, description }) => definition(flags, description)).join("");
  });
  return groups.join("");
}

/** Formats the notes and examples that end a command's help. */
function footer(command: Command): string {
  const blocks = helpTextOf(command).match(/^ .*(?:\n .*)*|^\S.*(?:\n\S.*)*/gm) ?? [];
  const formatted = blocks.map((block) =>
    block.startsWith(" ") ? literal(block.split("\n").map((line) => line.trim())) : `.PP\n${escaped(block)}\n`,
  );
  return formatted.join("");
}

function helpTextOf(command: Command): string {
  return command instanceof WrappingCommand ? command.helpTexts.join("\n\n") : "";
}

function definitions(meanings: Readonly<Record<string, string>>): string {
  return Object.entries(meanings)
    .map(([term, meaning]) => definition(term, meaning))
    .join("");
}
