/** Decides which networks of a stack a deployment replaces, because their files have changed. The module is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { isLanNetwork } from "../../model/network/lan-networks.js";
import { isRetired, retired } from "../../model/network/replaced-networks.js";
import { serviceNetworks } from "../../model/service-spec.js";
import type { Stack } from "../stack.js";
import { type LiveObjects, nameOf, stackOf } from "./live-stack.js";
import { type NetworkDrift, type NetworkObstacle, networkDrift, restrictsAccess } from "./network-drift.js";

export interface ReplacedNetwork {
  readonly id: string;
  readonly name: string;
  readonly drift: readonly NetworkDrift[];
}

export interface ReplacementOptions {
  /** Whether the user has asked to apply all settings that deployments have ignored. */
  readonly appliesIgnored: boolean;
  readonly isPruned: boolean;
  /** Returns whether a network is from the time in which deployments ignored all its changes. */
  readonly isOlder: (network: Network) => boolean;
}

export interface Replacement {
  readonly replaced: readonly ReplacedNetwork[];
  /** The cluster after these networks have given up their names, so that a plan creates them and moves their services. */
  readonly live: LiveObjects;
  /** Why the other networks with drift stay, by their names. */
  readonly obstacles: ReadonlyMap<string, NetworkObstacle>;
}

export function planReplacement(stack: Stack, live: LiveObjects, options: ReplacementOptions): Replacement {
  const replaced: ReplacedNetwork[] = [];
  const obstacles = new Map<string, NetworkObstacle>();
  const networks = live.networks.map((network) => {
    const name = nameOf(network);
    const wanted = stack.networks.find(({ annotations }) => annotations?.name === name);
    if (!wanted || !network.spec || stackOf(network) !== stack.name) return network;
    // A network becomes attachable in place.
    const drift = networkDrift({ ...network.spec, attachable: network.spec.attachable || wanted.attachable }, wanted);
    if (drift.length === 0) return network;
    const isAsked = options.appliesIgnored || (drift.some(restrictsAccess) && !options.isOlder(network));
    const obstacle: NetworkObstacle | undefined = isAsked
      ? obstacleOf(network, wanted, stayingOn(network, stack, live, options.isPruned))
      : { kind: "unasked" };
    if (obstacle) {
      obstacles.set(name, obstacle);
      return network;
    }
    replaced.push({ id: network.id, name, drift });
    return retired(network);
  });
  return { replaced, obstacles, live: replaced.length > 0 ? { ...live, networks } : live };
}

/** After a replacement that has failed, lists the services that a deployment of only some others would leave behind. */
export function leftBehind(stack: Stack, live: LiveObjects, isPruned: boolean): readonly string[] {
  return live.networks.flatMap((network) => {
    if (stackOf(network) !== stack.name || !isRetired({ id: network.id, name: nameOf(network) })) return [];
    const staying = stayingOn(network, stack, live, isPruned);
    return usersOf(network, live).length > staying.length ? staying : [];
  });
}

function obstacleOf(network: Network, wanted: NetworkSpec, staying: readonly string[]): NetworkObstacle | undefined {
  // An engine knows such a network by its name.
  if (isLanNetwork(network.spec) || isLanNetwork(wanted)) return { kind: "driver" };
  if (staying.length > 0) return { kind: "services", services: staying };
  const taken = (network.ipam?.configs ?? []).map(({ subnet }) => subnet);
  const subnet = wanted.ipam?.configs.find((one) => taken.includes(one.subnet))?.subnet;
  return subnet ? { kind: "subnet", subnet } : undefined;
}

/** Names the services on a network that the deployment neither writes nor removes. */
function stayingOn(network: Network, stack: Stack, live: LiveObjects, isPruned: boolean): readonly string[] {
  return usersOf(network, live)
    .filter((service) => {
      const inFile = stack.services.find((one) => nameOf(one) === nameOf(service));
      if (inFile) return inFile.isKept;
      return !isPruned || stackOf(service) !== stack.name || stack.inactive?.includes(nameOf(service));
    })
    .map(nameOf);
}

function usersOf({ id }: Network, { services }: LiveObjects): LiveObjects["services"] {
  return services.filter(({ spec }) => serviceNetworks(spec).some(({ target }) => target === id));
}
