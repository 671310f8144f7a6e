/**
 * Decides whether a node's tunnels use an advertised address that its host does not have. That address alone does not
 * tell: many hosts advertise a public one and share a private network, and their tunnels have to stay there. Pure.
 */
import { isIPv4 } from "node:net";
import type { MembersView } from "../../agent/probe/members.js";
import { ipv4Of } from "../../model/network/nat.js";
import { isPublicAddress, realmOf } from "../../model/network/public-address.js";
import type { NodeSettings } from "../state/membership.js";
import { hasAddress, type NodeAddresses } from "./choose.js";
import type { HostInterface } from "./interfaces.js";

/** An advertised address in the range of the host's own, or beside a public one, is more likely a load balancer's. */
export function looksTranslated(advertised: string, own: string): boolean {
  return (
    ipv4Of(advertised) !== undefined && isIPv4(own) && !isPublicAddress(own) && realmOf(advertised) !== realmOf(own)
  );
}

/** Whether at least half of the other nodes' tunnels are on the router's outer side. */
export function areOutside(candidate: string, peers: readonly string[]): boolean {
  const outside = peers.filter((peer) => realmOf(peer) === realmOf(candidate));
  return outside.length > 0 && 2 * outside.length >= peers.length;
}

/**
 * Decides by the probes of a running node, such as the first of a cluster. It moves only if it has nothing to lose.
 * @returns the settings to save; undefined while nothing is known
 */
export function natVerdict(
  candidate: string,
  node: {
    /** These include Docker's nodes, which are not probed. */
    readonly tunnelPeers: ReadonlySet<string>;
    readonly paths: readonly Pick<MembersView["paths"][number], "address" | "state">[];
    readonly encryptions: ReadonlySet<string>;
  },
): NodeSettings | undefined {
  const { paths, tunnelPeers, encryptions } = node;
  if (paths.some(({ state }) => state === "reachable")) return { isReachedDirectly: true };
  const isCutOff = (peer: string) =>
    areOutside(candidate, [peer]) && paths.some(({ address, state }) => address === peer && state === "unreachable");
  const moves = tunnelPeers.size > 0 && [...tunnelPeers].every(isCutOff) && !encryptions.has("ipsec");
  return moves ? { natAddress: candidate } : undefined;
}

/** Docker announces its advertised address for its tunnels, so the other nodes of its swarm are known to reach that. */
export function asDockerAnnounces<T extends NodeAddresses>(chosen: T, interfaces: readonly HostInterface[]): T {
  const advertised = ipv4Of(chosen.advertise);
  if (chosen.dataPath || chosen.natAddress || !advertised || hasAddress(interfaces, advertised)) return chosen;
  return { ...chosen, natAddress: advertised };
}

/** Returns what changes in a member's data path when addresses are requested anew, as flags do at each start. */
export function dataPathAfter(
  known: NodeSettings,
  requested: NodeAddresses,
  interfaces: readonly HostInterface[],
): NodeSettings {
  const { dataPath, natAddress, advertise } = requested;
  // An address that the host has had is missing, and no router's.
  if (natAddress && natAddress === known.dataPathAddress) return {};
  if (dataPath || natAddress) return { dataPathAddress: dataPath, natAddress };
  const follows = advertise && known.natAddress && known.natAddress === ipv4Of(known.advertiseAddress);
  return follows ? { natAddress: asDockerAnnounces(requested, interfaces).natAddress } : {};
}
