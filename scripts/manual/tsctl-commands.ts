/** Describes the commands of tsctl for its reference page and its man pages. */
import type { Command, Option } from "commander";
import { LeafCommand } from "../../src/cli/leaf-command.js";
import { buildProgram } from "../../src/cli/program.js";
import { pathOf } from "../../src/cli/short-help.js";

export { pathOf };

export const TSCTL: Command = buildProgram(async () => undefined);

/** Returns a command and all commands below it. */
export function commandsFrom(command: Command): Command[] {
  return [command, ...command.commands.flatMap(commandsFrom)];
}

/** Returns whether a command does something itself. One that has subcommands does if it has flags of its own, as `dashboard` has. */
export function isRunnable(command: Command): boolean {
  return command.commands.length === 0 || ownFlags(command).length > 0;
}

/** Returns the command that the help lists instead of this one, if there is one. */
export function sameAs(command: Command): string | undefined {
  return command instanceof LeafCommand ? command.sameAs : undefined;
}

/** Returns a command with its arguments: `tsctl node rm <node...>`. */
export function usageOf(command: Command): string {
  const args = command.registeredArguments.map((argument) => {
    const text = `${argument.name()}${argument.variadic ? "..." : ""}`;
    return argument.required ? `<${text}>` : `[${text}]`;
  });
  return [pathOf(command), ...args].join(" ");
}

/** Returns the description of a command, with a full stop. */
export function sentencesOf(command: Command): string {
  return command.description().replace(/\.?$/, ".");
}

/** Returns the flags of a command without the global ones. */
export function ownFlags(command: Command): Option[] {
  return command.options.filter(({ long }) => !TSCTL.options.some((global) => global.long === long));
}
