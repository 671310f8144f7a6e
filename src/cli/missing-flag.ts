/** Shows the right form of a command line that has the value of --to or --node as a further argument. It is pure. */
import type { Command } from "commander";
import { quote } from "../model/text/shell-quote.js";
import { pathOf } from "./short-help.js";

const FLAGS = ["to", "node"];

/** @param words the whole command line, whose other flags are kept @returns undefined for any other mistake */
export function missingFlagMessage(command: Command, words: readonly string[]): string | undefined {
  const expected = command.registeredArguments;
  const [extra, ...more] = expected.at(-1)?.variadic ? [] : command.args.slice(expected.length);
  const [option] = FLAGS.flatMap((name) => command.options.find((one) => one.name() === name && one.required) ?? []);
  if (extra === undefined || more.length > 0 || !option || command.getOptionValue(option.name())) return undefined;
  const [, what] = /<(.*)>/.exec(option.flags) ?? [];
  const line = words.toSpliced(words.lastIndexOf(extra), 0, `--${option.name()}`).map(quote).join(" ");
  return `too many arguments for ${pathOf(command)}; if ${extra} is the ${what}, run "tsctl ${line}"`;
}
