/** Derives what can be typed where from the command tree, for all shells alike. */

import type { Argument, Command, Option } from "commander";
import { ALGORITHMS, DRIVER_CHOICES, PREFERENCES } from "../../model/network/load-balancing.js";
import { OVERLAPS } from "../../model/schedules/labels.js";

export const NAMED_KINDS = [
  "node",
  "service",
  "job",
  "network",
  "volume",
  "task",
  "secret",
  "config",
  "stack",
  "backup-target",
  "notify-target",
] as const;
/** The kinds of objects whose names tsctl looks up while a person types. */
export type NamedKind = (typeof NAMED_KINDS)[number];

/** Where the completions of a value come from. */
export type ValueSource =
  | { readonly kind: "nothing" }
  | { readonly kind: "words"; readonly words: readonly string[] }
  | { readonly kind: "files" }
  | { readonly kind: "names"; readonly of: readonly NamedKind[]; readonly suffix: string };

export interface CompletionFlag {
  /** All names of the flag: `--force`, `-f`. */
  readonly names: readonly string[];
  readonly description: string;
  /** The source of the flag's values; absent for a flag without a value. */
  readonly value?: ValueSource;
}

export interface CompletionCommand {
  /** All ways to write the command, without "tsctl": `service ls`, `svc ls`, `service list`, …; the first is its own name, and "" is tsctl itself. */
  readonly paths: readonly string[];
  readonly commands: readonly { readonly names: readonly string[]; readonly description: string }[];
  readonly flags: readonly CompletionFlag[];
  readonly argument: ValueSource;
}

/** Returns all commands, beginning with tsctl itself. */
export function completionModel(program: Command): CompletionCommand[] {
  return [...walk(program, [""])];
}

function* walk(command: Command, paths: readonly string[]): Generator<CompletionCommand> {
  const children = command.commands;
  yield {
    paths,
    commands: children.map((child) => ({ names: namesOf(child), description: child.summary() })),
    flags: [...command.options.map(flagOf), HELP],
    argument: children.length > 0 ? NOTHING : argumentOf(command.registeredArguments[0]),
  };
  for (const child of children) {
    yield* walk(
      child,
      paths.flatMap((path) => namesOf(child).map((name) => (path === "" ? name : `${path} ${name}`))),
    );
  }
}

const NOTHING: ValueSource = { kind: "nothing" };
const HELP: CompletionFlag = { names: ["--help", "-h"], description: "Show help" };

function namesOf(command: Command): readonly string[] {
  return [command.name(), ...command.aliases()];
}

function flagOf(option: Option): CompletionFlag {
  const names = [option.long, option.short].filter((name) => name !== undefined && name !== null);
  const { description } = option;
  if (!option.required && !option.optional) return { names, description };
  const placeholder = /[<[]([^>\]]+)[>\]]/.exec(option.flags)?.[1] ?? "";
  return { names, description, value: sourceOf(option.long ?? "", placeholder) };
}

function sourceOf(flag: string, placeholder: string): ValueSource {
  const words = wordsOf(`${flag} ${placeholder}`) ?? wordsOf(flag);
  if (words) return { kind: "words", words };
  if (placeholder === "path" || placeholder === "dir") return { kind: "files" };
  return isNamed(placeholder) ? { kind: "names", of: [placeholder], suffix: "" } : NOTHING;
}

/** Finds the source of an argument's values by its name: `node`, `network|service`, `service=replicas`. */
function argumentOf(argument: Argument | undefined): ValueSource {
  const name = argument?.name() ?? "";
  const words = wordsOf(name);
  if (words) return { kind: "words", words };
  if (name === "command") return { kind: "files" };
  const [object = "", rest] = name.split("=");
  const of = object.split("|").filter(isNamed);
  return of.length > 0 ? { kind: "names", of, suffix: rest === undefined ? "" : "=" } : NOTHING;
}

function isNamed(name: string): name is NamedKind {
  return (NAMED_KINDS as readonly string[]).includes(name);
}

/** The flags and arguments that accept only certain words. */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  "--format": ["table", "json"],
  "--availability": ["active", "pause", "drain"],
  "--type": ["service", "task", "node"],
  "--role": ["manager", "worker"],
  "--role token-role": ["viewer", "operator"],
  "--autolock": ["true", "false"],
  "--runtime": ["process", "container"],
  "--resolve-image": ["always", "changed", "never"],
  "--pull": ["always", "missing", "never"],
  "--mode": ["replicated", "global", "replicated-job", "global-job"],
  "--placement-strategy": ["spread", "binpack"],
  "--schedule-overlap": OVERLAPS,
  "--volume-scope": ["pinned", "per-node"],
  "--load-balancer": DRIVER_CHOICES,
  "--load-balancer-algorithm": ALGORITHMS,
  "--load-balancer-prefer": PREFERENCES,
  "--endpoint-mode": ["vip", "dnsrr"],
  "--http-protocol": ["http", "h2c"],
  "--dns-provider": ["cloudflare", "httpreq"],
  "--http-certificate": ["acme", "private", "none"],
  "--restart-condition": ["none", "on-failure", "any"],
  "--update-order": ["start-first", "stop-first"],
  "--rollback-order": ["start-first", "stop-first"],
  "--update-failure-action": ["pause", "continue", "rollback"],
  "--rollback-failure-action": ["pause", "continue"],
  role: ["worker", "manager"],
  switch: ["on", "off"],
  kind: NAMED_KINDS,
};

/** Returns the words that a flag or an argument accepts. @param name the name of a flag, `--format`, or of an argument, `role` */
export function wordsOf(name: string): readonly string[] | undefined {
  return WORDS[name];
}

/** Quotes a text as one word that bash, zsh and fish read alike, since none of tsctl's texts contains a backslash. */
export function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
