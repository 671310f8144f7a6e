/** Suggests what to do when no node of a cluster has what a task needs. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { encryptionAdvice } from "../../model/encryption/node-encryption.js";
import { ENGINE_LABEL, ENGINE_PROBLEM_LABEL } from "../../model/labels/node-labels.js";
import { CDI_DEVICES, PRIVILEGE_PLUGIN } from "../../model/labels/spec-labels.js";
import { CONFIG_PLUGIN, LAN_DRIVERS } from "../../model/network/lan-networks.js";
import { deniesHostAccess } from "../../model/privileges/host-access.js";
import type { Advice } from "../../model/status/refusal.js";
import type { ClusterState } from "./cluster-state.js";
import { DOCKER, ENCRYPTION, HOST_ACCESS, PLUGINS, REHEARSAL } from "./filters.js";
import { hasPlugin, type NeededPlugin } from "./plugins.js";
import type { Requirements } from "./requirements.js";

/** A string is advice on which no decision depends. */
export type FoundAdvice = Advice | string | undefined;

/** The advice that was found for a cluster, by what is needed. It is valid until a node reports something else about itself. */
interface CachedAdvice {
  readonly factsAt: number;
  readonly advice: Map<string, FoundAdvice>;
}

const configRemedy = (name: string): string =>
  `create that configuration on each node that may run the task, with "tsctl network create --config-only OPTIONS ${name}"`;

/** The advice when only some nodes lack a plugin, by the plugin's type. The first that applies is given. */
const LACKED_BY_SOME: Readonly<Record<string, (plugin: NeededPlugin) => string>> = {
  // In the middle of a migration the nodes that have a feature may be of no use, as for the task of a global service.
  Feature: ({ name, advice }) => advice ?? `Docker does not support ${name}`,
  // The nodes that have a configuration may be of no use, because of a constraint or for the task of a global service.
  [CONFIG_PLUGIN]: ({ name }) =>
    `some nodes lack the network configuration named ${name}, which the scheduler counts as a missing plugin; ${configRemedy(name)}`,
  // Nodes that allow no devices report none, so it is not known whether any node has the device.
  Device: ({ name }) =>
    `the service's nodes lack the device ${name}; connect the device to a node, or correct the path`,
};

const cache = new WeakMap<ClusterState, CachedAdvice>();

/**
 * Returns advice for a task that was refused because of its plugins or its access to the host, or because its networks are encrypted.
 * @param refusals how many nodes each filter refused
 * @returns undefined when some node has what is needed, as that node refuses the task for another reason
 */
export function findAdvice(
  refusals: ArrayLike<number>,
  { hostAccess, plugins, encryptions, notOnDocker, rehearsal }: Requirements,
  state: ClusterState,
): FoundAdvice {
  if (refusals[REHEARSAL]) return rehearsal?.refusal ?? "Docker does not support rehearsals";
  const lookups = new Map<string, (nodes: readonly Node[]) => FoundAdvice>();
  if (refusals[HOST_ACCESS] && hostAccess) lookups.set(hostAccess, (nodes) => hostAccessAdvice(hostAccess, nodes));
  if (refusals[PLUGINS])
    for (const one of plugins) lookups.set(JSON.stringify(one), (nodes) => adviceForPlugin(one, nodes));
  if (refusals[ENCRYPTION])
    for (const one of encryptions) lookups.set(`encryption ${one}`, (nodes) => encryptionAdvice(one, nodes));
  const ofDocker = refusals[DOCKER] ? `Docker does not support ${notOnDocker}` : undefined;
  if (lookups.size === 0) return ofDocker;
  const known = cachedAdvice(state);
  for (const [key, ask] of lookups) {
    if (!known.has(key)) known.set(key, ask([...state.entries()].flatMap(({ node }) => node ?? [])));
    const advice = known.get(key);
    if (advice !== undefined) return advice;
  }
  if (ofDocker || !refusals[PLUGINS]) return ofDocker;
  for (const [type, adviceOf] of Object.entries(LACKED_BY_SOME)) {
    const needed = plugins.filter((one) => one.type === type);
    const advice = getOrAdd(known, JSON.stringify(needed), () => {
      const lacked = needed.find((one) => [...state.entries()].some(({ node }) => !hasPlugin(one, node?.description)));
      return lacked && adviceOf(lacked);
    });
    if (advice !== undefined) return advice;
  }
  return undefined;
}

function cachedAdvice(state: ClusterState): CachedAdvice["advice"] {
  const { factsAt } = state;
  const before = cache.get(state);
  if (before?.factsAt === factsAt) return before.advice;
  const advice = new Map<string, FoundAdvice>();
  cache.set(state, { factsAt, advice });
  return advice;
}

/** Explains why none of the nodes has a plugin. @returns undefined when one of them has it, or nothing is known of the plugin */
export function adviceForPlugin(plugin: NeededPlugin, nodes: readonly Node[]): FoundAdvice {
  const isRuntime = plugin.type === "Runtime" && plugin.name === "container";
  const isLanDriver = plugin.type === "Network" && LAN_DRIVERS.includes(plugin.name);
  const isKnown = [PRIVILEGE_PLUGIN, CONFIG_PLUGIN, "Feature", "Socket"].includes(plugin.type);
  if (!isRuntime && !isLanDriver && !isKnown) return undefined;
  if (nodes.some(({ description }) => hasPlugin(plugin, description))) return undefined;
  if (plugin.advice) return plugin.advice;
  if (isLanDriver)
    return `no node has the network driver ${plugin.name}; the driver needs an engine without userns-remap`;
  if (plugin.type === CONFIG_PLUGIN)
    return `no node has the network configuration named ${plugin.name}; ${configRemedy(plugin.name)}`;
  if (plugin.type === "Feature") return `Docker does not support ${plugin.name}; run "tsctl migrate host" on a node`;
  if (plugin.type === "Socket") {
    return "no node provides tswarm's Docker socket to containers; start tswarmd on a node without --no-docker-api";
  }
  const descriptions = nodes.flatMap(({ description }) => description ?? []);
  return isRuntime ? runtimeAdvice(descriptions) : privilegeAdvice(plugin.name);
}

/** Quotes a node's own report, because the nodes know best what they lack. Nodes that have an engine lack the least, so they come first. */
function runtimeAdvice(descriptions: readonly NodeDescription[]): Advice {
  const problems = descriptions.flatMap(({ hostname, engine }) => {
    const problem = engine?.labels[ENGINE_PROBLEM_LABEL];
    return problem ? [{ hostname, problem, hasEngine: engine.labels[ENGINE_LABEL] !== undefined }] : [];
  });
  const [first] = problems.sort(
    (a, b) => Number(b.hasEngine) - Number(a.hasEngine) || (a.hostname < b.hostname ? -1 : 1),
  );
  if (!first) return noEngine('install docker.io on a node, then run "tswarmd engine-setup" there');
  const isCommon = problems.every(({ problem }) => problem === first.problem);
  return noEngine(`${isCommon ? "" : `on ${first.hostname} `}${first.problem}`);
}

function noEngine(why: string): Advice {
  return { kind: "no-runtime", text: `containers: ${why}` };
}

function hostAccessAdvice(what: string, nodes: readonly Node[]): FoundAdvice {
  if (!nodes.every(({ description }) => deniesHostAccess(description))) return undefined;
  const text = `${what}: change the service, or start tswarmd without --no-host-access on a node`;
  return { kind: "not-allowed", text };
}

function privilegeAdvice(name: string): FoundAdvice {
  if (name === CDI_DEVICES) {
    return (
      "no node that allows devices supports CDI names; " +
      'for CDI names, a node needs Docker Engine 25 or later with the feature "cdi"'
    );
  }
  const what = name === "privileged" ? "privileged containers" : `containers with ${name} of the host`;
  return { kind: "not-allowed", text: `${what}: start tswarmd with --allow ${name} on a suitable node` };
}
