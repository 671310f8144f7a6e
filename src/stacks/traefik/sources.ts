/** Collects what a conversion reads: Compose files or running services, and Traefik's own files. */
import { posix } from "node:path";
import type { Config, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { HTTP_LABEL_PREFIX } from "../../model/ingress/http-routes.js";
import { serviceNetworks } from "../../model/service-spec.js";
import {
  isTraefikImage,
  type Pair,
  providersOf,
  type Source,
  serviceSource,
  sourceOfSpec,
} from "../../model/traefik/config.js";
import { containerOf } from "../../model/workload.js";
import { Field } from "../compose/field.js";
import { type Mapping, StackFileError } from "../compose/node.js";
import { absolutePath, ProjectReader } from "../compose/project.js";
import { readVariables, type StackRequest } from "../compose/request.js";
import { ComposeWarnings } from "../compose/warnings.js";
import { KeptVariables } from "./kept-variables.js";
import { fileSource } from "./own-files.js";
import { proxyOf } from "./own-service.js";

/** A service whose labels are to be converted. */
export interface Subject {
  readonly source: Source;
  readonly hasRoutes: boolean;
  /** Whether its Compose file has the labels as a list. */
  readonly isList: boolean;
  /** Whether the service has yet to be created. */
  readonly isNew?: boolean;
}

export interface Input {
  readonly isCompose: boolean;
  readonly subjects: readonly Subject[];
  /** Those of the subjects, and those that only define what these refer to. */
  readonly sources: readonly Source[];
  /** Whether the routers of Traefik's files are converted too. They are not where some running services are named. */
  readonly hasFileRouters: boolean;
  /** Why configs of Traefik's service could not be read. */
  readonly unread: readonly string[];
  readonly variables: KeptVariables;
  /** Returns the name for a label of the service that Traefik reaches under a host name. */
  serviceAt(host: string): string | undefined;
}

/** The keys whose values decide how something is converted, and so cannot stay variables. */
const DECIDING =
  /(?:^|\.)(?:enable|entrypoints|asdefault|insecure|priority|tls|options|scheme|period|permanent|compress|passhostheader|sts\w+|forcestsheader|accesscontrolallowcredentials|framedeny|contenttypenosniff|browserxssfilter)$/i;

/** @param request its files are those of one stack @param others Compose files of other stacks, and Traefik's files @throws StackFileError */
export function readComposeInput(request: StackRequest, others: readonly string[]): Input {
  const files = new FileReader(request);
  const subjects = files.services(request.files);
  return {
    isCompose: true,
    subjects,
    sources: [...subjects.map(({ source }) => source), ...files.others(others, request.files)],
    hasFileRouters: true,
    unread: [],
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
  const traefiks = cluster.all
    .flatMap(({ spec }) => containerOf(spec?.task) ?? [])
    .filter(({ image }) => isTraefikImage(image));
  for (const { env } of traefiks) files.addEnvironment(env);
  const mounted = traefiks.flatMap(({ configs }) => configs);
  const unread: string[] = [];
  const ofConfigs = cluster.configs.flatMap(({ id, spec }) => {
    const { target } = mounted.find(({ configId }) => configId === id) ?? {};
    if (target?.$case !== "file") return [];
    const name = spec?.annotations?.name ?? "";
    const path = target.value.name;
    try {
      return files.own(name, spec!.data, path) ?? [];
    } catch (error) {
      if (!(error instanceof StackFileError)) throw error;
      // Others are certificates and lists of users.
      if (/\.(?:ya?ml|toml)$/.test(path)) unread.push(error.message);
      return [];
    }
  });
  return {
    isCompose: false,
    subjects: cluster.chosen.flatMap(({ id, spec }) => {
      const source = sources.get(id);
      return source ? { source, hasRoutes: hasRoutes(spec?.annotations?.labels), isList: false } : [];
    }),
    sources: [...sources.values(), ...ofConfigs, ...files.others(others)],
    hasFileRouters: cluster.chosen.length === cluster.all.length,
    unread,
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
  /** The variables of Traefik's service. */
  readonly #environment = new Map<string, string>();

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
    const services = new Field(this.#read(project), "").get("services");
    if (!services)
      throw new StackFileError(`${names[0]}: not a Compose file, because it has no top-level key "services:"`);
    return services.entries().map(([name, service]) => {
      const own = service.get("deploy")?.get("labels");
      const labels = { ...service.get("labels")?.labels(), ...own?.labels() };
      const words = ["entrypoint", "command"].flatMap((key) => service.get(key)?.words() ?? []);
      const env = Object.entries(service.get("environment")?.labels() ?? {}).map((pair) => pair.join("="));
      const { pairs, startup } = serviceSource(name, labels, words, env);
      const proxy = proxyOf(service, startup, this.variables);
      if (proxy) {
        // A name alone passes on the variable of the deployment.
        const passed = [...(service.get("environment")?.pairs() ?? [])];
        this.addEnvironment(passed.map(([key, { value }]) => `${key}=${value ?? this.variables.fill(`\${${key}:?}`)}`));
      }
      const [decided, started] = [pairs, startup].map((some) => some.map((pair) => this.#decided(pair)));
      const providers = providersOf(own?.labels(), service.get("labels")?.labels());
      const source = { name, isFile: false, pairs: decided!, startup: started!, labels, proxy, providers };
      return { source, hasRoutes: hasRoutes(labels), isList: own?.isList ?? false };
    });
  }

  #read(project: Parameters<ProjectReader["read"]>[0]): Mapping {
    try {
      return this.#reader.read(project);
    } catch (error) {
      // The name of an included file may have a variable.
      throw error instanceof StackFileError ? new StackFileError(this.variables.shown(error.message)) : error;
    }
  }

  addEnvironment(env: readonly string[]): void {
    for (const text of env) this.#environment.set(text.replace(/=.*/s, ""), text.slice(text.indexOf("=") + 1));
  }

  /** Reads Compose files, and then Traefik's own, whose templates need the variables of its service. @param read the files to skip */
  others(names: readonly string[], read: readonly string[] = []): readonly Source[] {
    const byPath = new Map(names.map((name) => [absolutePath(name, this.#directory), name]));
    for (const name of read) byPath.delete(absolutePath(name, this.#directory));
    const own: [string, Uint8Array][] = [];
    const services = [...byPath].flatMap(([path, name]) => {
      const bytes = this.#reader.readOptional(path, name);
      if (!bytes) throw new StackFileError(`cannot read ${name}: no such file or directory`);
      if (!this.own(name, bytes)) return this.services([name]).map(({ source }) => source);
      own.push([name, bytes]);
      return [];
    });
    return [...services, ...own.flatMap(([name, bytes]) => this.own(name, bytes) ?? [])];
  }

  own(name: string, bytes: Uint8Array, path = name): Source | undefined {
    const source = fileSource(name, bytes, this.#environment, this.variables, path);
    return source && { ...source, pairs: source.pairs.map((pair) => this.#decided(pair)) };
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
