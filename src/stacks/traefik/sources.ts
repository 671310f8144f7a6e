/** Collects what a conversion reads: Compose files or running services, and Traefik's own files. */
import { posix } from "node:path";
import type { Config, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../async/attempt.js";
import { HTTP_LABEL_PREFIX } from "../../model/http-routes.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { type Pair, type Source, serviceSource, sourceOfSpec } from "../../model/traefik/config.js";
import { containerOf } from "../../model/workload.js";
import { Field } from "../compose/field.js";
import { type Node, StackFileError } from "../compose/node.js";
import { parseYaml } from "../compose/parse-yaml.js";
import { absolutePath, ProjectReader } from "../compose/project.js";
import { readVariables, type StackRequest } from "../compose/request.js";
import { LiteralVariables } from "../compose/variables.js";
import { ComposeWarnings } from "../compose/warnings.js";
import { KeptVariables } from "./kept-variables.js";

/** A service whose labels are to be converted. */
export interface Subject {
  readonly source: Source;
  readonly hasRoutes: boolean;
  /** Whether its Compose file has the labels as a list. */
  readonly isList: boolean;
}

export interface Input {
  readonly isCompose: boolean;
  readonly subjects: readonly Subject[];
  /** Those of the subjects, and those that only define what these refer to. */
  readonly sources: readonly Source[];
  readonly variables: KeptVariables;
  /** Returns the name for a label of the service that Traefik reaches under a host name. */
  serviceAt(host: string): string | undefined;
}

/** The keys whose values decide how something is converted, and so cannot stay variables. */
const DECIDING =
  /(?:^|\.)(?:enable|entrypoints|priority|tls|options|scheme|period|permanent|compress|passhostheader|sts\w+|forcestsheader|accesscontrolallowcredentials|framedeny|contenttypenosniff|browserxssfilter)$/i;

/** @param request its files are those of one stack @param others Compose files of other stacks, and Traefik's files @throws StackFileError */
export function readComposeInput(request: StackRequest, others: readonly string[]): Input {
  const files = new FileReader(request);
  const subjects = files.services(request.files);
  const paths = request.files.map((name) => absolutePath(name, request.directory));
  const more = others.filter((name) => !paths.includes(absolutePath(name, request.directory)));
  return {
    isCompose: true,
    subjects,
    sources: [...subjects.map(({ source }) => source), ...more.flatMap((name) => files.other(name))],
    variables: files.variables,
    serviceAt: (host) => subjects.find(({ source }) => source.name === host)?.source.name,
  };
}

/** @param chosen some of `all` @throws StackFileError */
export function readClusterInput(
  cluster: {
    readonly all: readonly Service[];
    readonly chosen: readonly Service[];
    readonly configs: readonly Config[];
  },
  request: StackRequest,
  others: readonly string[],
): Input {
  const files = new FileReader(request);
  const sources = new Map(cluster.all.map(({ id, spec }) => [id, sourceOfSpec(spec)]));
  const mounted = cluster.all
    .flatMap(({ spec }) => containerOf(spec?.task) ?? [])
    .filter(({ image }) => /(?:^|\/)traefik(?:[:@]|$)/.test(image))
    .flatMap(({ configs }) => configs.map(({ configId }) => configId));
  const ofConfigs = cluster.configs
    .filter(({ id }) => mounted.includes(id))
    .flatMap(({ spec }) => attempt(() => fileSource(spec?.annotations?.name ?? "", spec!.data), StackFileError) ?? []);
  return {
    isCompose: false,
    subjects: cluster.chosen.flatMap(({ id, spec }) => {
      const source = sources.get(id);
      return source ? { source, hasRoutes: hasRoutes(spec?.annotations?.labels), isList: false } : [];
    }),
    sources: [...sources.values(), ...ofConfigs, ...others.flatMap((name) => files.other(name))],
    variables: files.variables,
    serviceAt(host) {
      const names = cluster.all
        .filter(
          ({ spec }) =>
            spec?.annotations?.name === host || serviceNetworks(spec).some(({ aliases }) => aliases.includes(host)),
        )
        .map(({ spec }) => spec?.annotations?.name);
      return names.length === 1 ? names[0] : undefined;
    },
  };
}

function hasRoutes(labels: object = {}): boolean {
  return Object.keys(labels).some((key) => key.startsWith(HTTP_LABEL_PREFIX));
}

class FileReader {
  readonly variables: KeptVariables;
  readonly #reader: ProjectReader;
  readonly #directory: string;

  constructor(request: StackRequest) {
    const { files, directory, readFile } = request;
    const notes = new ComposeWarnings();
    // The names of included files may have variables too.
    this.#reader = new ProjectReader((path) => readFile(this.variables?.filled(path) ?? path), notes);
    this.#directory = directory;
    this.variables = new KeptVariables(readVariables(request, this.#folderOf(files[0]), this.#reader, notes));
  }

  services(names: readonly string[]): readonly Subject[] {
    const project = { names, from: this.#directory, directory: this.#folderOf(names[0]), variables: this.variables };
    const services = new Field(this.#reader.read(project), "").get("services");
    if (!services) throw new StackFileError(`${names[0]}: not a Compose file: it has no top-level services:`);
    return services.entries().map(([name, service]) => {
      const own = service.get("deploy")?.get("labels");
      const labels = { ...service.get("labels")?.labels(), ...own?.labels() };
      const words = ["entrypoint", "command"].flatMap((key) => service.get(key)?.words() ?? []);
      const env = Object.entries(service.get("environment")?.labels() ?? {}).map((pair) => pair.join("="));
      const { pairs, startup } = serviceSource(name, labels, words, env);
      const [decided, started] = [pairs, startup].map((some) => some.map((pair) => this.#decided(pair)));
      const source = { name, isFile: false, pairs: decided!, startup: started! };
      return { source, hasRoutes: hasRoutes(labels), isList: own?.isList ?? false };
    });
  }

  other(name: string): readonly Source[] {
    if (name.endsWith(".toml")) throw new StackFileError(`cannot read ${name}: only YAML is read: translate the file`);
    const bytes = this.#reader.readOptional(absolutePath(name, this.#directory), name);
    if (!bytes) throw new StackFileError(`cannot read ${name}: no such file or directory`);
    const source = fileSource(name, bytes);
    return source ? [source] : this.services([name]).map((subject) => subject.source);
  }

  #folderOf(file = "-"): string {
    return file === "-" ? this.#directory : posix.dirname(absolutePath(file, this.#directory));
  }

  #decided([key, value]: Pair): Pair {
    const { variables } = this;
    const name = variables.filled(key);
    if (/\.middlewares$/i.test(key)) {
      // A default such as that of ${AUTH:-} says nothing about the password that a deployment adds.
      const decide = (item: string) =>
        /^\s*(?:tsvar\d+x)+(?:@\w+)?\s*$/.test(item) ? variables.decided(item, false) : variables.filled(item);
      return [name, value.split(",").map(decide).join(",")];
    }
    if (/\.rule$/i.test(key)) {
      return [
        name,
        value.replace(/`[^`]*`|"[^"]*"|(\w+)/g, (text, word) => (word ? variables.decided(text, false) : text)),
      ];
    }
    if (/\.service$/i.test(key)) return [name, variables.filled(value)];
    return [
      name,
      DECIDING.test(key) || /^entrypoints\..*\.address$/i.test(key) ? variables.decided(value, true) : value,
    ];
  }
}

/** Reads a file of Traefik: the settings with which it starts, or a file of its file provider. @returns undefined for another file */
function fileSource(name: string, bytes: Uint8Array): Source | undefined {
  const root = parseYaml(bytes, { name, directory: "/", variables: new LiteralVariables() }, () => undefined);
  const pairs = root ? flattened(root, "") : [];
  const startup = pairs.filter(([key]) => /^(?:entrypoints|providers|certificatesresolvers)\./i.test(key));
  const dynamic = pairs.filter(([key]) => /^(?:http|tls|tcp|udp)\./.test(key));
  return startup.length + dynamic.length > 0 ? { name, isFile: true, pairs: dynamic, startup } : undefined;
}

/** Writes a tree as Traefik's labels would. */
function flattened(node: Node, key: string): readonly Pair[] {
  if (node.kind === "scalar") return [[key, node.raw ?? ""]];
  if (node.kind === "mapping") {
    const below = [...node.entries].flatMap(([name, child]) => flattened(child, key === "" ? name : `${key}.${name}`));
    return below.length > 0 ? below : [[key, "true"]];
  }
  const texts = node.items.flatMap((item) => (item.kind === "scalar" ? [item.raw ?? ""] : []));
  if (texts.length === node.items.length) return [[key, texts.join(",")]];
  return node.items.flatMap((item, at) => flattened(item, `${key}[${at}]`));
}
