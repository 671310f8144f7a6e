/** Generates the blocks of docs/tsctl.md: the global flags, and each command's heading, summary and flags. */
import type { Command, Option } from "commander";
import { flagTables } from "./markdown.js";
import { commandsFrom, isRunnable, ownFlags, pathOf, sentencesOf, TSCTL, usageOf } from "./tsctl-commands.js";

/** The commands that list only how their flags differ from those of another. */
const BASES: Readonly<Record<string, string>> = {
  "tsctl service update": "tsctl service create",
  "tsctl service plan": "tsctl service update",
  "tsctl stack diff": "tsctl stack deploy",
  "tsctl task logs": "tsctl service logs",
  "tsctl task exec": "tsctl exec",
  "tsctl cluster update": "tsctl update",
};

export function tsctlBlocks(): Map<string, string> {
  const leaves = commandsFrom(TSCTL).filter(isRunnable);
  const blocks = leaves.map((command) => {
    const base = leaves.find((other) => pathOf(other) === BASES[pathOf(command)]);
    const aliases = command.aliases().map((alias) => `\`${alias}\``);
    const parts = [
      `### \`${usageOf(command)}\``,
      `${sentencesOf(command)}${aliases.length > 0 ? ` Also ${aliases.join(" and ")}.` : ""}`,
      base ? differences(command, base) : flagTables(ownFlags(command)),
    ];
    return [pathOf(command), parts.join("\n\n").trimEnd()] as const;
  });
  return new Map([["tsctl", flagTables(TSCTL.options)], ...blocks]);
}

function differences(command: Command, base: Command): string {
  const own = ownFlags(command);
  const inherited = ownFlags(base);
  const isSame = (one: Option, other: Option) => one.flags === other.flags && one.description === other.description;
  const lacking = inherited
    .filter(({ long }) => !own.some((one) => one.long === long))
    .map(({ long }) => `\`${long}\``);
  const changed = own.filter((one) => !inherited.some((other) => isSame(one, other)));
  const text = `It has the flags of \`${pathOf(base)}\`${lacking.length > 0 ? `, except ${lacking.join(", ")}` : ""}.`;
  return changed.length > 0 ? `${text} These are added or differ:\n\n${flagTables(changed)}` : text;
}
