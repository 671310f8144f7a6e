/** Compares the bridge networks of Docker with the networks that tasks will have. The module is pure. */
import type { Network, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { IPAMConfig_AddressFamily as Family, IPAMConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { BridgeNetwork } from "../../api/generated/tswarm/v1/compose_projects.js";
import { ROUTES_LABEL } from "../../model/labels/node-labels.js";
import { includes, overlaps, rangeOf } from "../../model/network/address.js";
import { DEFAULT_GATEWAY_SUBNETS } from "../../model/network/gateway-subnet.js";
import { isLanNetwork } from "../../model/network/lan-networks.js";
import { PREDEFINED_NETWORKS } from "../../model/network/node-local-networks.js";
import { parseRoutes } from "../../model/network/subnet-clash.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { pathOfArchive } from "../../model/stacks/project-files.js";
import { containerOf } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { contentsOf, mentionOf } from "../compose/meaning/fixed-addresses.js";
import { StackNames } from "../compose/names.js";
import { shortList } from "../compose/warnings.js";
import type { FoundProject, TakeoverPlan } from "./plan.js";

export interface NetworkFacts {
  /** The answers of all nodes that were asked. */
  readonly found: readonly FoundProject[];
  readonly networks: readonly Network[];
  readonly nodes: readonly Node[];
}

/** The subnet that a joining node prefers for its gateway bridge, since it does not know the cluster's networks yet. */
const OF_NEW_NODES = DEFAULT_GATEWAY_SUBNETS[0];

/** Returns the IPv4 subnets that a stack asks for, by the names of its networks. */
export function subnetsOf({ networks }: Stack): Record<string, string> {
  return Object.fromEntries(networks.flatMap((spec) => (subnetOf(spec) ? [[nameOf({ spec }), subnetOf(spec)!]] : [])));
}

/** Gives the networks of a takeover the subnets of their bridges, and warns of what will differ. @param stack with its files */
export function withBridges(plan: TakeoverPlan, stack: Stack, facts: NetworkFacts): Stack {
  const warnings: string[] = [];
  const kept: Record<string, string> = {};
  const whereIs = mentionsIn(stack);
  for (const { name, bridge, subnet, gateway } of bridgesOf(plan, stack)) {
    const user = whereIs(subnet);
    if (subnet !== OF_NEW_NODES || user || subnetsOf(stack)[name]) kept[name] = subnet;
    else {
      warnings.push(
        `network ${name} does not keep ${subnet}, because new nodes use that subnet for their gateway bridge; if a program relies on the subnet, write it under "ipam:", and join new nodes with --gateway-subnet`,
      );
    }
    if (kept[name] === OF_NEW_NODES && user)
      warnings.push(
        `${user} contains ${subnet}, which new nodes would use for their gateway bridge; join new nodes with another subnet in --gateway-subnet`,
      );
    const ofHost = whereIs(gateway);
    if (ofHost) {
      warnings.push(
        `${ofHost} contains ${gateway}, the host's address on Compose's network; after the takeover, that address no longer leads to the host, and no connection comes from it; to connect to the host, map a name to host-gateway in extra_hosts`,
      );
    }
    for (const container of bridge.members) {
      const where = whereIs(container.address);
      if (where)
        warnings.push(
          `${where} contains ${container.address}, the address of ${container.name}; tasks get new addresses, so write the service's name there`,
        );
    }
  }
  return withSubnets(warned(stack, warnings), kept, plan.nodeId, facts);
}

/** Gives the networks that have no subnet in the files those that they had on a node, or says why that cannot be. */
export function withSubnets(
  stack: Stack,
  subnets: Readonly<Record<string, string>>,
  nodeId: string,
  facts: NetworkFacts,
): Stack {
  const warnings: string[] = [];
  const networks = stack.networks.map((spec) => {
    const name = nameOf({ spec });
    const [subnet, own] = [subnets[name], subnetOf(spec)];
    if (!subnet || own === subnet || isLanNetwork(spec)) return spec;
    const reason = own ? `the files have ${own}` : subnetProblem(name, subnet, nodeId, facts);
    if (reason) {
      warnings.push(`network ${name} does not keep ${subnet}, since ${reason}; correct the settings that rely on it`);
      return spec;
    }
    const configs = [IPAMConfig.fromPartial({ family: Family.IPV4, subnet }), ...(spec.ipam?.configs ?? [])];
    return { ...spec, ipam: { driver: spec.ipam?.driver, configs } };
  });
  return warned({ ...stack, networks }, warnings);
}

/** Says what becomes of each network of a takeover. @param stack with its final subnets */
export function networkLines(plan: TakeoverPlan, stack: Stack): readonly string[] {
  const isPublished = stack.services.some(({ spec }) => spec.endpoint?.ports.length);
  return bridgesOf(plan, stack).flatMap(({ name, subnet, gateway }) => [
    `  network ${name} ${subnetsOf(stack)[name] === subnet ? "keeps" : "loses"} ${subnet}; tasks get new addresses`,
    ...(gateway ? [`    ${gateway} is no longer the host`] : []),
    ...(gateway && isPublished
      ? ["    when the node itself connects to a published port, the task sees a client address outside this subnet"]
      : []),
  ]);
}

/** Says what is wrong with the external networks that are bridges on a node. */
export function withSharedBridges(stack: Stack, { found, networks }: NetworkFacts): Stack {
  const [refusals, warnings] = [new Map<string, string>(), [] as string[]];
  for (const name of stack.external.networks.filter((one) => !PREDEFINED_NETWORKS.some((known) => known === one))) {
    for (const { node, surroundings } of found) {
      const bridge = bridgeOf(name, stack, surroundings?.bridges);
      if (!bridge) continue;
      const others = shortList(bridge.members.flatMap((one) => (one.project === stack.name ? [] : one.name)));
      const what = `the external network ${name} is a bridge of Docker on node ${node}, which tasks cannot join`;
      const create = `tsctl network create --attachable ${name}`;
      if (networks.some((one) => nameOf(one) === name)) {
        if (others) {
          warnings.push(
            `network ${name} exists both in the cluster and as a Docker bridge on node ${node}; the tasks use the cluster's network; they cannot connect to ${others} until you take over those containers too`,
          );
        }
      } else if (bridge.project) {
        refusals.set(
          name,
          `${what}; first run "tsctl up" in project ${bridge.project}, which creates the network in the cluster; containers that stay on the bridge cannot connect to the tasks`,
        );
      } else if (others) {
        refusals.set(
          name,
          `${what}; tasks on a new cluster network of that name could not connect to ${others} on the bridge; when you are ready to take over all projects on the bridge, one after the other, run "${create}"`,
        );
      } else
        refusals.set(
          name,
          `${what}; no other container uses the bridge; to create the network in the cluster, run "${create}"`,
        );
    }
  }
  return warned(refusals.size > 0 ? { ...stack, external: { ...stack.external, refusals } } : stack, warnings);
}

function warned(stack: Stack, warnings: readonly string[]): Stack {
  return warnings.length > 0 ? { ...stack, warnings: [...stack.warnings, ...warnings] } : stack;
}

function subnetOf({ ipam }: Pick<NetworkSpec | Network, "ipam">): string | undefined {
  return ipam?.configs.find(({ subnet }) => rangeOf(subnet)?.family === 4)?.subnet;
}

function bridgeOf(name: string, stack: Stack, bridges: readonly BridgeNetwork[] = []): BridgeNetwork | undefined {
  return bridges.find((one) => new StackNames(stack.name, stack.meaning).fit(one.name) === name);
}

function bridgesOf({ surroundings }: TakeoverPlan, stack: Stack) {
  return stack.networks.flatMap((spec) => {
    const name = nameOf({ spec });
    const bridge = bridgeOf(name, stack, surroundings?.bridges);
    const addresses = bridge?.subnets.find(({ subnet }) => rangeOf(subnet)?.family === 4);
    return bridge && addresses ? { name, bridge, ...addresses } : [];
  });
}

/** The bridges of engines are no obstacle, since tasks do not reach their containers anyway. */
function subnetProblem(name: string, subnet: string, nodeId: string, facts: NetworkFacts): string | undefined {
  const range = rangeOf(subnet);
  const present = facts.networks.find((one) => nameOf(one) === name);
  if (present) return subnetOf(present) === subnet ? undefined : "the cluster has that network already";
  const other = facts.networks.find(({ ipam }) =>
    ipam?.configs.some((one) => range && rangeOf(one.subnet) && overlaps(range, rangeOf(one.subnet)!)),
  );
  if (other) return `it overlaps network ${nameOf(other)}`;
  for (const node of facts.nodes) {
    const bridges = facts.found.find((one) => one.nodeId === node.id)?.surroundings?.bridges ?? [];
    const harmless = bridges.flatMap(({ subnets }) => subnets.map((one) => one.subnet));
    // The node may not have reported yet that its bridge is gone.
    if (node.id === nodeId) harmless.push(subnet);
    const clash = parseRoutes(node.description?.engine?.labels[ROUTES_LABEL]).find(
      (one) =>
        range &&
        overlaps(range, one.range) &&
        !harmless.flatMap((text) => rangeOf(text) ?? []).some((own) => includes(own, one.range)),
    );
    if (clash) return `node ${nodeName(node)} uses ${clash.route}`;
  }
  return undefined;
}

/** Returns the search for an address in the settings and in the files that are sent. It gives the first place. */
function mentionsIn(stack: Stack): (address: string) => string | undefined {
  const contents = contentsOf(stack);
  const references = stack.services.flatMap(({ spec }) => containerOf(spec.task)?.secrets ?? []);
  return (address) => {
    const where = address ? mentionOf(address, contents)?.where : undefined;
    return pathOfArchive(references.find(({ secretName }) => secretName === where)?.target?.value.name ?? "") ?? where;
  };
}
