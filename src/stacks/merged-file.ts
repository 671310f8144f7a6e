/** Merges several Compose files into one that can be deployed as it is, also by Docker if it knows the keys. */

import { posix } from "node:path";
import { stringify } from "yaml";
import { cleanPath } from "../model/volumes/volume-directories.js";
import { CONDITION_SYNONYMS } from "./compose/deploy.js";
import type { Field } from "./compose/field.js";
import { inMountOrder } from "./compose/merge.js";
import { StackFileError } from "./compose/node.js";
import { absolutePath } from "./compose/project.js";
import { readStackFiles, type StackRequest } from "./compose/request.js";
import { ComposeWarnings } from "./compose/warnings.js";

type Value = string | number | boolean | null | readonly Value[] | { readonly [key: string]: Value };

/** Matches the keys that lead to a value. In the patterns, `*` is any name or index. */
function paths(...patterns: readonly string[]): RegExp {
  const one = (pattern: string) => pattern.replaceAll("*", "[^\0]*").replaceAll(".", "\0");
  return new RegExp(`^\0(?:${patterns.map(one).join("|")})$`);
}

// Docker's schema demands a type for each key. What is not listed here is text, whatever it looks like.
const NUMBERS = paths(
  "services.*.(?:oom_score_adj|scale|pids_limit|cpu_shares|cpu_quota|mem_swappiness|ulimits.*(?:.soft|.hard)?)",
  "services.*.(?:healthcheck.retries|ports.*.(?:target|published))",
  "services.*.deploy.(?:replicas|restart_policy.max_attempts|placement.max_replicas_per_node|resources.limits.pids)",
  "services.*.deploy.(?:update|rollback)_config.(?:parallelism|max_failure_ratio)",
  "services.*.deploy.resources.reservations.generic_resources.*.discrete_resource_spec.value",
  "services.*.(?:gpus|deploy.resources.reservations.devices).*.count",
);
const BOOLEANS = paths(
  "services.*.(?:tty|stdin_open|read_only|init|privileged|x-tswarm-process|healthcheck.disable)",
  "services.*.(?:(?:depends_on|env_file).*.(?:required|restart)|pre_start.*.(?:privileged|per_replica))",
  "services.*.volumes.*.(?:read_only|volume.nocopy|bind.create_host_path)",
  "services.*.build.(?:no_cache|pull|privileged)",
  "networks.*.(?:internal|attachable|enable_ipv[46])",
  "(?:networks|volumes|secrets|configs).*.external",
);
const MODES = paths("services.*.(?:(?:secrets|configs).*|volumes.*.tmpfs).mode");
const SIZES = paths("services.*.volumes.*.tmpfs.size");
const CONDITION = paths("services.*.deploy.restart_policy.condition");
/** What other programs read keeps the type that it seems to have. */
const EXTENSIONS = paths("(?:*.*.)?x-*(?:.*)+", "(?:*.*.)?x-*");
/** The lists in which an entry may stand twice. Docker refuses that in most others, where merging can cause it. */
const COMMANDS = paths(
  "services.*.(?:command|entrypoint|healthcheck.test|(?:pre_start|post_start|pre_stop)(?:.*.command)?)",
);
const ENVIRONMENT = paths("services.*.environment");
const MOUNTS = paths("services.*.volumes");
const DEPENDENCIES = paths("services.*.depends_on");
/** The keys that Docker refuses without a value, and that then mean nothing. */
const OMITTED_IF_NULL = paths("*", "services.*.*", "services.*.deploy.*");
const FILES = paths("services.*.(?:env|label)_file(?:.\\d+(?:.path)?)?", "(?:secrets|configs).*.file");
const BUILD = paths("services.*.build");
const CONTEXTS = paths("services.*.build(?:.context|.additional_contexts.*)?");
const MOUNT_SOURCES = paths("services.*.volumes.*(?:.source)?");

/** The maximum number of values in the output, where each alias is written out. The writer needs about 500 bytes for each. */
const MAX_VALUES = 250_000;

/**
 * Returns the content of the one file. Variables are filled in, and relative paths begin in the folder of the first file.
 * @param notes collects the variables that are not set
 * @throws StackFileError
 */
export function mergedFile(request: StackRequest, notes = new ComposeWarnings()): object {
  const { root } = readStackFiles(request, notes);
  const { include: _, ...content } = new Writer(root).valueOf(root, "") as Readonly<Record<string, Value>>;
  return { ...(request.name === undefined ? {} : { name: request.name }), ...content };
}

/**
 * Writes the content as YAML, in which a dollar stands for itself when it is doubled. Readers of YAML 1.1 would take a port such as 22:22 for a number,
 * so what means something else to them is in quotes.
 */
export function fileText(content: object): string {
  return stringify(content, { lineWidth: 0, compat: "yaml-1.1", aliasDuplicateObjects: false });
}

class Writer {
  readonly #directory: string;
  #count = 0;

  constructor(root: Field) {
    this.#directory = root.node.source.directory;
  }

  /** Converts a value. @param path the keys that lead to it, each after a NUL */
  valueOf(field: Field, path: string): Value {
    if (++this.#count > MAX_VALUES) {
      throw field.error(
        `the file is too large; with its YAML aliases (*NAME) expanded, it has more than ${MAX_VALUES} values; use fewer or smaller aliases`,
      );
    }
    const isOfProject = field.node.source.variables.meaning !== undefined;
    if (isOfProject && ENVIRONMENT.test(path) && (field.isMapping || field.isList)) {
      return orText(() => deployedEnvironment(field)) ?? null;
    }
    if (field.isMapping) return this.#mapping(field, path);
    if (field.isList) return this.#list(field, path);
    const text = field.optionalText();
    if (text === undefined) return null;
    if (CONDITION.test(path) && Object.hasOwn(CONDITION_SYNONYMS, text)) return field.oneOf(CONDITION_SYNONYMS)!;
    return typedValue(field, text, path) ?? this.#withPath(field, text, path).replaceAll("$", "$$$$");
  }

  #mapping(field: Field, path: string): Value {
    const entries = field.entries();
    // Merging turns a list of names into an object.
    if (DEPENDENCIES.test(path) && entries.every(([, how]) => how.isNull)) return entries.map(([name]) => name);
    const values = Object.fromEntries(
      entries
        .filter(([key, value]) => !(value.isNull && OMITTED_IF_NULL.test(`${path}\0${key}`)))
        .map(([key, value]) => [key, this.valueOf(value, `${path}\0${key}`)]),
    );
    const context = BUILD.test(path) ? this.#withPath(field, ".", path) : ".";
    return context === "." ? values : { context, ...values };
  }

  #list(field: Field, path: string): Value {
    const items = field.list();
    const values = items.map((one, at) => this.valueOf(one, `${path}\0${at}`));
    if (COMMANDS.test(path) || EXTENSIONS.test(path)) return values;
    // A later file of variables overrides those before it, so its last place counts.
    if (FILES.test(path)) return values.filter((value, at) => values.lastIndexOf(value) === at);
    if (!MOUNTS.test(path)) return [...new Map(values.map((value) => [JSON.stringify(value), value])).values()];
    const mounts = items.map((one, at) => ({ field: one, value: values[at]!, target: targetOf(one) }));
    const last = new Map(mounts.map(({ target, value }) => [target, value]));
    const targets = new Set(inMountOrder(field.node, mounts).map(({ target }) => target));
    return [...targets].map((target) => last.get(target)!);
  }

  /** Rewrites a relative path of an included or extended file, which begins in that file's own folder. */
  #withPath(field: Field, text: string, path: string): string {
    const { directory } = field.node.source;
    if (directory === this.#directory) return text;
    const moved = (old: string) => {
      const relative = posix.relative(this.#directory, absolutePath(old, directory));
      return relative.startsWith("..") ? relative : `./${relative}`;
    };
    if (FILES.test(path)) return text.startsWith("/") ? text : moved(text);
    if (MOUNT_SOURCES.test(path)) return text.replace(/^\.[^:]*/, moved);
    // A context in a list follows its name, and one with a colon is not a folder.
    return CONTEXTS.test(path) ? text.replace(/(?<=^|^[^:]*=)[^/~:=][^:=]*$/, moved) : text;
  }
}

/** Returns the values that `up` deploys: it reads an unquoted 1.10 as a number, and fills in a name without a value. */
function deployedEnvironment(environment: Field): Value {
  const values = [...environment.pairs()].map(([name, { value, field }]) => {
    const deployed = value ?? field.node.source.variables.ofBareName(name);
    return [name, deployed?.replaceAll("$", "$$$$") ?? null] as const;
  });
  return Object.fromEntries(values);
}

function targetOf(mount: Field): string {
  const [first = "", second = first] = mount.isMapping
    ? [mount.textOf("target")]
    : (orText(() => mount.text().trim().split(":")) ?? []);
  return cleanPath(second);
}

/** Returns the number or boolean that a text stands for at its place; undefined where it is text. */
function typedValue(field: Field, text: string, path: string): number | boolean | undefined {
  if (BOOLEANS.test(path)) return orText(() => field.flag());
  // As Docker does, modes are written as decimal numbers, which all readers of YAML take for the same.
  if (MODES.test(path)) return orText(() => field.fileMode().mode);
  if (SIZES.test(path)) return orText(() => field.bytes());
  if (NUMBERS.test(path)) return /^\s*-?\d*\.?\d+\s*$/.test(text) ? Number(text) : undefined;
  if (!EXTENSIONS.test(path) || field.node.kind !== "scalar" || !field.node.isPlain) return undefined;
  if (/^(?:true|false)$/.test(text)) return text === "true";
  // Numbers that would be written in another way, such as 0440 and 1.10, stay texts.
  return Number.isFinite(Number(text)) && String(Number(text)) === text ? Number(text) : undefined;
}

/** Returns undefined for a value that cannot be read, which a service of another profile may have. */
function orText<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof StackFileError) return undefined;
    throw error;
  }
}
