/** Reads Compose files and everything that they refer to for their services: files to merge, to include and to extend from. */
import { posix } from "node:path";
import { getOrAdd } from "../../async/get-or-add.js";
import { composeOf, isBundle } from "./bundle.js";
import { readDotenv } from "./env-file.js";
import { Field, filled } from "./field.js";
import { mergeFiles, mergeIncluded, mergeServices, withoutTags, withRequiredDependencies } from "./merge.js";
import { entryOf, type Mapping, type Node, StackFileError, scalarAt } from "./node.js";
import { type Origin, parseDocuments } from "./parse-yaml.js";
import { PROCESS_KEY } from "./process.js";
import { LiteralVariables, type Variables } from "./variables.js";
import { ComposeWarnings } from "./warnings.js";

/** Reads a file by its absolute path, or by `-` for standard input. Throws as `fs.readFileSync` does. */
export type ReadFile = (path: string) => Uint8Array;

/** The files of one project: the whole stack, or a part of it that is included. */
export interface ProjectFiles {
  /** The paths as the user wrote them, for messages. */
  readonly names: readonly string[];
  /** The folder that the paths begin in. */
  readonly from: string;
  /** The file that includes these or extends a service of theirs, as messages name it. */
  readonly parent?: string;
  /** The folder where relative paths in the files begin. */
  readonly directory: string;
  readonly variables: Variables;
}

/** The variables that the cluster keeps, and the files to which they are added when `env_file` names these. */
export interface StoredDotenv {
  readonly paths: readonly string[];
  readonly values: Readonly<Record<string, string>>;
}

/** The maximum depth of `include` and `extends`: generous for real projects, and it ends a cycle. */
const MAX_CHAIN = 20;
/**
 * The maximum number of `include` entries that are followed: a few files that each include the next one twice make
 * millions.
 */
const MAX_INCLUDES = 1000;
const STANDARD_INPUT = "standard input";
const SECTIONS = ["services", "networks", "volumes", "secrets", "configs"];
/** The keys of a service that name its images, or decide whether and when it is deployed. */
const IMAGE_KEYS = ["image", "build", "pre_start", "volumes", "extends", "profiles", "depends_on", PROCESS_KEY];

export class ProjectReader {
  readonly #readFile: ReadFile;
  readonly #notes: ComposeWarnings;
  /** The documents of each file, for each set of variables with which it was read. */
  readonly #parsed = new Map<string, Map<Variables, readonly Mapping[]>>();
  readonly #imagesOnly: boolean;
  readonly #stored: StoredDotenv | undefined;
  #includes = 0;

  /** @param imagesOnly whether to read only the keys that decide the images, and no variables of included projects */
  constructor(readFile: ReadFile, notes = new ComposeWarnings(), imagesOnly = false, stored?: StoredDotenv) {
    this.#stored = stored;
    this.#imagesOnly = imagesOnly;
    this.#readFile = readFile;
    this.#notes = notes;
  }

  /** Reads and merges the files. @throws StackFileError */
  read(files: ProjectFiles): Mapping {
    const root = this.#readProject(files, 0);
    if (root) return root;
    throw notCompose(files.names[0] === "-" ? STANDARD_INPUT : files.names[0]!);
  }

  /** Reads the documents of the files without merging them, and without what they include. @throws StackFileError */
  readEach({ names, ...project }: ProjectFiles): readonly Mapping[] {
    return names.flatMap((name) => this.#parse(name, project));
  }

  /** Reads a file that may be absent. @throws StackFileError when it exists and cannot be read */
  readOptional(path: string, name: string): Uint8Array | undefined {
    try {
      return this.#readFile(path);
    } catch (error) {
      if (isAbsent(error)) return undefined;
      throw new StackFileError(`cannot read ${name}: ${reasonOf(error)}`);
    }
  }

  /**
   * Reads a file that a value names, relative to the folder of that value's file.
   * @param path the part of the value that names the file
   * @throws StackFileError
   */
  readNamed(field: Field, path = field.text()): Uint8Array {
    if (path === "") throw field.wrong("is not a file name");
    try {
      return this.#readFile(namedPath(path, field));
    } catch (error) {
      throw field.error(`cannot read ${path}: ${reasonOf(error)}`);
    }
  }

  /** Returns the stored variables, if a value names the project's `.env`. */
  storedIn(field: Field): StoredDotenv["values"] | undefined {
    return this.#stored?.paths.includes(namedPath(field.text(), field)) ? this.#stored.values : undefined;
  }

  namesFolder(field: Field): boolean {
    try {
      this.#readFile(namedPath(field.text(), field));
      return false;
    } catch (error) {
      return field.text() !== "" && (error as NodeJS.ErrnoException).code === "EISDIR";
    }
  }

  /** Reads a file that a value names; undefined when it does not exist. @throws StackFileError when it exists and cannot be read */
  readNamedOptional(field: Field): Uint8Array | undefined {
    const path = field.text();
    return this.readOptional(namedPath(path, field), path);
  }

  /** @returns undefined if the files have only comments */
  #readProject(files: ProjectFiles, depth: number): Mapping | undefined {
    const merged = this.#merge(this.readEach(files).map((root) => this.#resolve(root, files.variables, depth)));
    if (!merged) return undefined;
    const root = withoutTags(merged);
    return mapServices(root, (service) => this.#withContext(this.#withUniqueEnvFiles(service), root, depth > 0));
  }

  #merge(documents: readonly Mapping[]): Mapping | undefined {
    if (documents.length === 0) return undefined;
    return documents.reduce((earlier, later) => mergeFiles(earlier, later));
  }

  /** Applies `include` and then `extends`, so that a service can extend an included one. */
  #resolve(document: Mapping, variables: Variables, depth: number): Mapping {
    const includes = new Field(document, "").get("include")?.list() ?? [];
    const root = includes.reduce((own, include) => this.#include(own, include, variables, depth), document);
    return mapServices(root, (service, name) => this.#extend(service, `services.${name}`, root, depth));
  }

  /** For Compose, a file that is listed again keeps its first place. */
  #withUniqueEnvFiles(service: Mapping): Mapping {
    const files = service.entries.get("env_file");
    if (files?.kind !== "list" || !files.source.variables.meaning) return service;
    const keyOf = (item: Node) => {
      const path = filled(entryOf(item, "path") ?? item);
      return path === undefined ? item : `${item.source.directory}:${path}`;
    };
    const items = [...new Map(files.items.map((item) => [keyOf(item), item])).values()];
    if (items.length === files.items.length) return service;
    return withEntry(service, "env_file", { ...files, items });
  }

  /**
   * The default context of a build is the folder of its project, wherever the service is extended from or overridden.
   */
  #withContext(service: Mapping, root: Mapping, isIncluded: boolean): Mapping {
    const build = service.entries.get("build");
    if (build?.kind !== "mapping" || build.entries.has("context")) return service;
    const isElsewhere = build.source.directory !== root.source.directory;
    if (!isIncluded && !isElsewhere) return service;
    return withEntry(service, "build", withEntry(build, "context", scalarAt(root, ".")));
  }

  #parse(name: string, { from, parent = "", directory, variables }: Omit<ProjectFiles, "names">): readonly Mapping[] {
    const path = name === "-" ? name : absolutePath(name, from);
    const readings = getOrAdd(this.#parsed, JSON.stringify([path, directory]), () => new Map());
    const known = readings.get(variables);
    if (known) return known;
    const isBelowParent = parent.includes("/") && !name.startsWith("/");
    const shown = name === "-" ? STANDARD_INPUT : isBelowParent ? posix.join(posix.dirname(parent), name) : name;
    let bytes: Uint8Array;
    try {
      bytes = this.#readFile(path);
    } catch (error) {
      throw new StackFileError(`cannot read ${shown}: ${reasonOf(error)}`);
    }
    const origin: Origin = { name: shown, directory, variables };
    const readsFurther = variables.meaning !== undefined;
    const parse = (from: Origin) => parseDocuments(bytes, from, (line) => this.#notes.warn(line), readsFurther);
    const documents = parse(origin).map((root, at) => {
      if (root.kind !== "mapping") throw notCompose(shown);
      const isOld = at === 0 && isBundle(root);
      const whole = isOld ? composeOf(parse({ ...origin, variables: new LiteralVariables() })[0] as Mapping) : root;
      return this.#imagesOnly ? withImageKeys(whole) : whole;
    });
    readings.set(variables, documents);
    return documents;
  }

  #include(own: Mapping, include: Field, outer: Variables, depth: number): Mapping {
    if (++this.#includes > MAX_INCLUDES) throw include.error(`more than ${MAX_INCLUDES} files are included`);
    if (depth >= MAX_CHAIN) throw include.error(`more than ${MAX_CHAIN} files include or extend each other`);
    const paths = (include.isMapping ? include.get("path") : include)?.texts("orOne") ?? [];
    const [first] = paths;
    if (first === undefined) throw include.error('path is required; add "- path: FILE"');
    const { directory: from, name: parent } = include.node.source;
    const given = include.isMapping ? include.get("project_directory")?.text() : undefined;
    const directory = given === undefined ? posix.dirname(absolutePath(first, from)) : absolutePath(given, from);
    const variables = this.#imagesOnly ? outer : this.#variablesOf(include, directory, outer);
    const included = this.#readProject({ names: paths, from, parent, directory, variables }, depth + 1);
    return included ? mergeIncluded(included, own) : own;
  }

  /** Returns the variables for files that are included: those of the including project take precedence over their own `.env`. */
  #variablesOf(include: Field, directory: string, variables: Variables): Variables {
    const envFiles = include.isMapping ? include.get("env_file")?.list("orOne") : undefined;
    const path = posix.join(directory, ".env");
    const files = envFiles?.map((field) => ({ name: field.text(), bytes: this.readNamed(field) })) ?? [
      { name: path, bytes: this.readOptional(path, path) },
    ];
    let found: Readonly<Record<string, string>> = {};
    for (const { name, bytes } of files) {
      if (bytes) found = { ...found, ...readDotenv(bytes, name, variables.withDefaults(found)) };
    }
    return Object.keys(found).length > 0 ? variables.withDefaults(found) : variables;
  }

  /** Merges a service over the one that it extends. @param root the file that defines the service */
  #extend(service: Mapping, path: string, root: Mapping, depth: number): Mapping {
    const how = new Field(service, path).get("extends");
    if (!how) return service;
    if (depth >= MAX_CHAIN) throw how.error(`more than ${MAX_CHAIN} services extend each other`);
    const file = how.isMapping ? how.get("file") : undefined;
    const name = (how.isMapping ? how.get("service") : how)?.text();
    if (name === undefined) throw how.error('service is required; add "service: NAME"');
    const other = file ? this.#fileOf(file) : root;
    const base = other && new Field(other, "").get("services")?.get(name)?.node;
    if (base?.kind !== "mapping") throw how.error(`service ${name} is not defined${file ? ` in ${file.text()}` : ""}`);
    const whole = this.#extend(base, `services.${name}`, other!, depth + 1);
    const entries = new Map(service.entries);
    entries.delete("extends");
    return mergeServices(whole, { ...service, entries });
  }

  /** Reads the file that a service of it is extended from. Its relative paths begin in its own folder. */
  #fileOf(file: Field): Mapping | undefined {
    const { directory: from, name: parent, variables } = file.node.source;
    const directory = posix.dirname(absolutePath(file.text(), from));
    const root = this.#merge(this.#parse(file.text(), { from, parent, directory, variables }));
    return root && mapServices(root, withRequiredDependencies);
  }
}

/** Returns the absolute path. Backslashes of a relative path are those of Windows. */
export function absolutePath(path: string, directory: string): string {
  const plain = /^\.{1,2}\\/.test(path) ? path.replaceAll("\\", "/") : path;
  return posix.resolve(directory, plain);
}

/** Returns the absolute path of a file that a value names. Only Compose knows `~`. */
export function namedPath(path: string, { node: { source } }: Field): string {
  const home = source.variables.meaning && path.startsWith("~/") ? source.variables.get("HOME") : undefined;
  return home ? posix.join(home, path.slice(1)) : absolutePath(path, source.directory);
}

/** Leaves out the other keys before files are merged, because a merge fills in variables. */
function withImageKeys(root: Mapping): Mapping {
  const only = (node: Node, keys: readonly string[]): Node =>
    node.kind === "mapping"
      ? { ...node, entries: new Map([...node.entries].filter(([key]) => keys.includes(key))) }
      : node;
  const keysOf: Readonly<Record<string, readonly string[]>> = {
    services: IMAGE_KEYS,
    secrets: ["file", "environment"],
  };
  const entries = new Map(root.entries);
  for (const name of SECTIONS) {
    const section = entries.get(name);
    if (section?.kind !== "mapping") continue;
    const objects = [...section.entries].map(([key, node]) => [key, only(node, keysOf[name] ?? [])] as const);
    entries.set(name, { ...section, entries: new Map(objects) });
  }
  return { ...root, entries };
}

function mapServices(root: Mapping, change: (service: Mapping, name: string) => Mapping): Mapping {
  const services = root.entries.get("services");
  if (services?.kind !== "mapping") return root;
  const changed = [...services.entries].map(
    ([name, service]) => [name, service.kind === "mapping" ? change(service, name) : service] as const,
  );
  return withEntry(root, "services", { ...services, entries: new Map(changed) });
}

function withEntry(mapping: Mapping, key: string, value: Node): Mapping {
  return { ...mapping, entries: new Map(mapping.entries).set(key, value) };
}

function notCompose(name: string): StackFileError {
  return new StackFileError(`${name}: not a Compose file, because it has no top-level key "services:"`);
}

function isAbsent(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "ENOENT";
}

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  EISDIR: "is a directory",
};

/** Says why a file cannot be read. */
function reasonOf(error: unknown): string {
  const { code = "", message } = error as NodeJS.ErrnoException;
  return REASONS[code] ?? message;
}
