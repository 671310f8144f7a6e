import type { Command } from "commander";
import { ShortHelpCommand } from "./short-help.js";

/** A command whose flags without a value may also be given one, as with Docker: `--detach=false`, `--init=true`. */
export class LeafCommand extends ShortHelpCommand {
  /** A flag that no subcommand has. With it, a sole argument is a file, also if a subcommand has that name. */
  fileFlag: string | undefined;
  /** The command that the help lists instead of this one. */
  sameAs: string | undefined;

  override parseOptions(args: string[]): ReturnType<Command["parseOptions"]> {
    return super.parseOptions([...this.#withPlainSwitches(this.#withFileAsPath(args))]);
  }

  /** Rewrites `--key-file k files` to `--key-file k ./files`, so that a new subcommand breaks no such command line. */
  #withFileAsPath(args: readonly string[]): readonly string[] {
    if (!args.some((arg) => arg.split("=", 1)[0] === this.fileFlag)) return args;
    const [at, ...others] = [...args.keys()].filter(
      (index) => !args[index]!.startsWith("-") && !this.#option(args[index - 1] ?? "")?.required,
    );
    if (at === undefined || others.length > 0) return args;
    const names = ["help", ...this.commands.flatMap((command) => [command.name(), ...command.aliases()])];
    return names.includes(args[at]!) ? args.with(at, `./${args[at]}`) : args;
  }

  /** Rewrites `--init=false` to `--no-init`; where no such flag exists, the flag is dropped. */
  *#withPlainSwitches(args: readonly string[]): Generator<string> {
    for (let at = 0; at < args.length; at++) {
      const arg = args[at]!;
      // The words that follow belong to the service's own command.
      if (arg === "--" || !arg.startsWith("-")) return yield* args.slice(at);
      const [, name = "", value] = /^(--[^=]+)=(true|false|1|0)$/.exec(arg) ?? [];
      const option = this.#option(name);
      if (option && !option.required && !option.optional) {
        const isOn = value === "true" || value === "1";
        const opposite = name.startsWith("--no-") ? name.replace("--no-", "--") : name.replace("--", "--no-");
        if (isOn) yield name;
        else if (this.#option(opposite)) yield opposite;
        continue;
      }
      yield arg;
      if (this.#option(arg)?.required && at + 1 < args.length) yield args[++at]!;
    }
  }

  #option(name: string) {
    return this.options.find(({ short, long }) => name !== "" && (name === short || name === long));
  }
}

/** Allows a template as the value of --format. */
export function withTemplates(command: Command): Command {
  if (command instanceof LeafCommand) command.takesTemplates = true;
  return command;
}
