/**
 * Decides which nodes may take a task, and explains why the others may not. A node is refused by the first filter, in this order, that does not
 * accept it. Volumes of the cluster will be another filter, before the last one.
 */

import { PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import { fitsPlatform, nodeMatches } from "../../model/constraint.js";
import { canEncrypt } from "../../model/encryption/node-encryption.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";
import { isDockerNode, isTswarmAgent } from "../../model/labels/node-labels.js";
import { deniesHostAccess } from "../../model/privileges/host-access.js";
import { type Advice, type FilterName, type Refusal, writeObjection } from "../../model/status/refusal.js";
import { portKey } from "../../store/tables.js";
import type { NodeEntry } from "./node-entry.js";
import { carriesIpv6, hasPlugins } from "./plugins.js";
import type { Requirements } from "./requirements.js";

const PROXY_PORT_KEYS = PROXY_PORTS.map((publishedPort) => portKey({ publishedPort, protocol: Protocol.TCP }));

export interface Filter {
  readonly name: FilterName;
  /**
   * What the filter depends on: "facts" are what a node reports about itself, "load" also changes with each task, and "service" is the number of
   * the service's own tasks on the node.
   */
  readonly looksAt: "facts" | "load" | "service";
  /** Whether the filter matters for the requirements; false when it would accept every node. */
  concerns(wanted: Requirements): boolean;
  /**
   * Whether the filter accepts a node.
   * @param serviceTasks the number of the service's tasks on the node
   * @param maxReplicas the maximum number of them; 0 means no limit
   */
  accepts(entry: NodeEntry, wanted: Requirements, serviceTasks: number, maxReplicas: number): boolean;
  /** The explanation that is given when the filter has refused `count` nodes. */
  explain(count: number): string;
}

const CHECKS: readonly Omit<Filter, "explain">[] = [
  {
    name: "ready",
    looksAt: "facts",
    concerns: () => true,
    accepts: (entry) => entry.isOpen,
  },
  {
    name: "rehearsal",
    looksAt: "facts",
    concerns: ({ rehearsal }) => rehearsal !== undefined,
    accepts: ({ node }, { rehearsal }) => !rehearsal?.refusal && isTswarmAgent(node!.description),
  },
  {
    name: "resources",
    looksAt: "load",
    concerns: ({ demand, generic }) => demand.nanoCpus > 0 || demand.memoryBytes > 0 || generic.size > 0,
    accepts: (entry, { demand, generic }) =>
      entry.hasRoomFor(demand) && (generic.size === 0 || entry.chooseGeneric(generic) !== undefined),
  },
  {
    name: "host access",
    looksAt: "facts",
    concerns: ({ hostAccess }) => hostAccess !== undefined,
    accepts: ({ node }) => !deniesHostAccess(node!.description),
  },
  {
    name: "Docker",
    looksAt: "facts",
    concerns: ({ notOnDocker }) => notOnDocker !== undefined,
    accepts: ({ node }) => !isDockerNode(node!.description),
  },
  {
    name: "plugins",
    looksAt: "facts",
    concerns: ({ plugins }) => plugins.length > 0,
    accepts: ({ node }, { plugins }) => hasPlugins(plugins, node!),
  },
  {
    name: "IPv6",
    looksAt: "facts",
    concerns: ({ needsIpv6 }) => needsIpv6,
    accepts: ({ node }) => carriesIpv6(node!),
  },
  {
    name: "encryption",
    looksAt: "facts",
    concerns: ({ encryptions }) => encryptions.length > 0,
    accepts: ({ node }, { encryptions }) => canEncrypt(node!, encryptions),
  },
  {
    name: "constraints",
    looksAt: "facts",
    concerns: ({ constraints }) => constraints?.length !== 0,
    accepts: ({ node }, { constraints }) => constraints !== undefined && nodeMatches(constraints, node!),
  },
  {
    name: "platform",
    looksAt: "facts",
    concerns: ({ platforms }) => platforms.length > 0,
    accepts: ({ node }, { platforms }) =>
      platforms.some((platform) => fitsPlatform(platform, node!.description?.platform)),
  },
  {
    name: "ingress proxy",
    looksAt: "facts",
    concerns: ({ demand }) => demand.hostPorts.some((port) => PROXY_PORT_KEYS.includes(port)),
    accepts: (entry) => !entry.runsProxy,
  },
  {
    name: "host ports",
    looksAt: "load",
    concerns: ({ demand }) => demand.hostPorts.length > 0,
    accepts: (entry, { demand }) => entry.hasPortsFree(demand.hostPorts),
  },
  {
    name: "maximum replicas",
    looksAt: "service",
    concerns: () => true,
    accepts: (_entry, _wanted, serviceTasks, maxReplicas) => mayTakeOneMore(serviceTasks, maxReplicas),
  },
];

export const FILTERS: readonly Filter[] = CHECKS.map((check) => ({
  ...check,
  explain: (nodes) => writeObjection({ kind: check.name, nodes }),
}));

/** The number of the filter that checks for `--no-host-access`. */
export const HOST_ACCESS = FILTERS.findIndex(({ name }) => name === "host access");

/** The number of the filter that keeps the tasks of a rehearsal confined. */
export const REHEARSAL = FILTERS.findIndex(({ name }) => name === "rehearsal");

/** The number of the filter that keeps tasks off Docker's nodes. */
export const DOCKER = FILTERS.findIndex(({ name }) => name === "Docker");

/** The number of the filter that checks the plugins of a node's engine. */
export const PLUGINS = FILTERS.findIndex(({ name }) => name === "plugins");

/** The number of the filter that checks whether a node can encrypt. */
export const ENCRYPTION = FILTERS.findIndex(({ name }) => name === "encryption");

/** The value that stands for no filter where the number of a filter is expected. */
export const ACCEPTED = FILTERS.length;

/** The number of the filter that depends on the service's own tasks. */
export const MAX_REPLICAS = FILTERS.findIndex(({ looksAt }) => looksAt === "service");

/** The filters that matter for some requirements. */
export class FilterSet {
  readonly #wanted: Requirements;
  readonly #facts: readonly number[];
  readonly #load: readonly number[];

  constructor(wanted: Requirements) {
    this.#wanted = wanted;
    const numbersOf = (looksAt: Filter["looksAt"]) =>
      FILTERS.flatMap((filter, number) => (filter.looksAt === looksAt && filter.concerns(wanted) ? [number] : []));
    this.#facts = numbersOf("facts");
    this.#load = numbersOf("load");
  }

  /** Returns the number of the first filter that refuses what the node reports about itself, or {@link ACCEPTED}. */
  factsVerdict(entry: NodeEntry): number {
    for (const number of this.#facts) if (!FILTERS[number]!.accepts(entry, this.#wanted, 0, 0)) return number;
    return ACCEPTED;
  }

  /**
   * Continues from the result of {@link factsVerdict}.
   * @returns the first of that and of the filters that look at the load
   */
  loadVerdict(facts: number, entry: NodeEntry): number {
    for (const number of this.#load) {
      if (number > facts) break;
      if (!FILTERS[number]!.accepts(entry, this.#wanted, 0, 0)) return number;
    }
    return facts;
  }

  /** Returns the first filter of all that refuses the node, or {@link ACCEPTED}. */
  verdict(entry: NodeEntry, serviceTasks: number, maxReplicas: number): number {
    const verdict = this.loadVerdict(this.factsVerdict(entry), entry);
    return verdict === ACCEPTED && !mayTakeOneMore(serviceTasks, maxReplicas) ? MAX_REPLICAS : verdict;
  }
}

/** Whether the filter {@link MAX_REPLICAS} accepts a node. */
export function mayTakeOneMore(serviceTasks: number, maxReplicas: number): boolean {
  return maxReplicas === 0 || serviceTasks < maxReplicas;
}

/**
 * Explains why there is no suitable node.
 * @param refusals how many nodes each filter refused
 * @param advice what would help, regardless of the nodes
 * @returns a refusal whose first objection is that of the filter with most nodes
 */
export function noSuitableNode(refusals: ArrayLike<number>, advice?: Advice | string): Refusal {
  const objections = FILTERS.map(({ name }, number) => ({ kind: name, nodes: refusals[number] ?? 0 }))
    .filter(({ nodes }) => nodes > 0)
    .sort((a, b) => b.nodes - a.nodes);
  return {
    kind: "no-node",
    objections: objections.length > 0 ? objections : undefined,
    advice: typeof advice === "string" ? { kind: "other", text: advice } : advice,
  };
}
