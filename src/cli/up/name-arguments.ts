/**
 * Decides which arguments and flags of a command take short names. Their placeholders in the help say so: `<service>`,
 * `[volume]` or `<network|service>`. A new command therefore needs no code for it.
 */
import type { Command } from "commander";
import type { Invocation } from "../invocation.js";

/** The objects that a project has. */
const OWN_KINDS = ["service", "task", "job", "volume", "network", "secret", "config"] as const;
/** A word may also mean one of these, whose exact name comes before a short name. */
const OTHER_KINDS = ["node", "host", "stack"] as const;
export type NameKind = (typeof OWN_KINDS)[number] | (typeof OTHER_KINDS)[number];

/** In `--secret` and `--config`, the name is also that of the file in the task, so it stays as it was typed. */
const KINDS_IN_FLAGS: readonly NameKind[] = ["service", "network"];

/** The last words of the commands that remove or restore data. The folder must not decide what they act on. */
const DESTRUCTIVE: ReadonlySet<string> = new Set(["rm", "restore", "release"]);

/** A name on the command line. */
export interface TypedName {
  readonly name: string;
  readonly kinds: readonly NameKind[];
  /** Returns the invocation with another name in this place. */
  replace(invocation: Invocation, name: string): Invocation;
}

/** A word that contains a name, such as `web=3`. */
interface Word {
  readonly kinds: readonly NameKind[];
  readonly before: string;
  readonly name: string;
  readonly after: string;
}

export function needsFullNames(command: Command): boolean {
  return DESTRUCTIVE.has(command.name());
}

/** Whether the command is about a stack that was not named. With `--compose-file`, those files name it. */
export function lacksStack(command: Command): boolean {
  const isAboutStack = command.registeredArguments[0]?.name() === "stack";
  return isAboutStack && command.args.length === 0 && !command.options.some(({ long }) => long === "--compose-file");
}

/** Finds the names in a command line that may be short. */
export function typedNames(command: Command): readonly TypedName[] {
  const { type } = command.opts();
  return [...inArguments(command), ...inFlags(command)]
    .map((one) => ({ ...one, kinds: one.kinds.filter((kind) => !isKind(type) || kind === type) }))
    .filter(({ name, kinds }) => /^[\w.-]+$/.test(name) && kinds.some((kind) => OWN_KINDS.some((own) => own === kind)));
}

function inArguments(command: Command): readonly TypedName[] {
  // `run` also takes a service that is only in the files, so it needs the name that they have.
  if (command.name() === "run" && command.parent?.name() !== "job") return [];
  const last = command.registeredArguments.at(-1);
  return command.args.flatMap((text, at): readonly TypedName[] => {
    const placeholder = (command.registeredArguments[at] ?? (last?.variadic ? last : undefined))?.name() ?? "";
    const word = command.name() === "cp" ? placeInTask(text) : wordOf(placeholder, text);
    if (!word) return [];
    const replace: TypedName["replace"] = (invocation, name) => ({
      ...invocation,
      args: invocation.args.with(at, word.before + name + word.after),
    });
    return [{ ...word, replace }];
  });
}

function inFlags(command: Command): readonly TypedName[] {
  return command.options.flatMap((option) => {
    const key = option.attributeName();
    const placeholder = /<(.+)>/.exec(option.flags)?.[1] ?? "";
    return [command.getOptionValue(key) as unknown].flat().flatMap((text, at): readonly TypedName[] => {
      if (typeof text !== "string") return [];
      const isFilter = option.long === "--filter";
      const word = isFilter ? filterOf(text) : wordOf(placeholder, text);
      if (!word || !(isFilter || word.kinds.some((kind) => KINDS_IN_FLAGS.includes(kind)))) return [];
      const replace: TypedName["replace"] = (invocation, name) => {
        const [given, whole] = [invocation.flags[key], word.before + name + word.after];
        return {
          ...invocation,
          flags: { ...invocation.flags, [key]: Array.isArray(given) ? given.with(at, whole) : whole },
        };
      };
      return [{ ...word, replace }];
    });
  });
}

/** @param placeholder such as `service|task` or `service=replicas` */
function wordOf(placeholder: string, text: string): Word {
  const [objects = "", value] = placeholder.split("=");
  const name = value === undefined ? text : text.split("=", 1)[0]!;
  return { kinds: objects.split("|").filter(isKind), before: "", name, after: text.slice(name.length) };
}

/** Reads `TASK:PATH`. */
function placeInTask(text: string): Word | undefined {
  const [, name, after = ""] = /^([^./:][^/:]*)(:.*)$/s.exec(text) ?? [];
  return name === undefined ? undefined : { kinds: ["task"], before: "", name, after };
}

/** Reads a filter such as `service=web`. */
function filterOf(text: string): Word | undefined {
  const [, key, name = ""] = /^(\w+)=(.*)$/.exec(text) ?? [];
  return isKind(key) ? { kinds: [key], before: `${key}=`, name, after: "" } : undefined;
}

function isKind(word: unknown): word is NameKind {
  return [...OWN_KINDS, ...OTHER_KINDS].some((kind) => kind === word);
}
