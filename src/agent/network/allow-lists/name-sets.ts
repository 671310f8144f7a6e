/** Works out the kernel's sets for the names in a task's list of destinations. The module is pure. */
import { ChangingSet } from "../../../../netns/packet-filter/address-set.js";
import type { RuleFamily } from "../../../../netns/packet-filter/rules.js";
import { PAIRED_RANGE, pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import { bareAddress, canonicalIp, isListed } from "../../../model/network/address.js";
import type { ClusterEdge } from "../../../model/network/allow-lists.js";
import { mayOpen, type NameGrant, nameGrantsOf, nodeAddressTest } from "../../../model/network/listed-names.js";
import { destinationList, nameOwnerOf } from "../../../model/network/task-allow-lists.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import type { GatewayAddresses } from "../gateway-addresses.js";
import type { LocalTask } from "../local-task.js";
import type { NameAddresses } from "./name-addresses.js";

/** What the lists of all tasks of a node depend on. */
export interface ListSite {
  /** What `host-gateway` stands for. */
  readonly hostAddresses: readonly string[];
  readonly bridgeSubnet: string;
  readonly names: NameAddresses;
}

/** The addresses of one grant in one family. Tasks of one owner share it on the host if their grants are the same. */
export interface NameSet extends NameGrant {
  readonly set: ChangingSet;
  has(address: string): boolean;
}

export function listSite(
  { tunnelAddress, boundAddress }: Pick<DataPlaneOptions, "tunnelAddress" | "boundAddress">,
  { bridgePrefix, subnet }: Pick<GatewayAddresses, "bridgePrefix" | "subnet">,
  names: NameAddresses,
): ListSite {
  const bridge = bareAddress(bridgePrefix);
  const hostAddresses = [tunnelAddress ?? [], boundAddress ?? [], bridge, pairedIpv6(bridge)].flat().map(canonicalIp);
  return { hostAddresses, bridgeSubnet: subnet, names };
}

export function nameSetsOf(task: LocalTask, families: readonly RuleFamily[], site: ListSite): readonly NameSet[] {
  const { allowTo } = task;
  if (!allowTo) return [];
  return nameGrantsOf(destinationList(task)!, allowTo).flatMap((grant) =>
    families.map((family) => nameSet(nameOwnerOf(task), grant, family, allowTo, site)),
  );
}

function nameSet(ownerId: string, grant: NameGrant, family: RuleFamily, edge: ClusterEdge, site: ListSite): NameSet {
  const { hostAddresses, bridgeSubnet, names } = site;
  const isOfNode = nodeAddressTest(edge);
  const isOnItsSide = (address: string): boolean =>
    grant.isOfNodes
      ? isOfNode(address)
      : !isOfNode(address) && !hostAddresses.includes(address) && !isListed(address, [bridgeSubnet, PAIRED_RANGE]);
  const opens = (pattern: string, address: string): boolean =>
    address.includes(":") === (family === "ip6") && mayOpen(pattern, address) && isOnItsSide(address);
  const all = (): readonly string[] => [
    ...new Set(grant.names.flatMap((pattern) => [...names.of(ownerId, pattern)].filter((one) => opens(pattern, one)))),
  ];
  // With other names or nodes it is another set, so the addresses that they no longer allow go with the old rules.
  const id = JSON.stringify([ownerId, grant.names, grant.isOfNodes, edge.nodeAddresses]);
  return {
    ...grant,
    set: new ChangingSet(family, id, all),
    has: (address) => grant.names.some((pattern) => names.of(ownerId, pattern).has(address) && opens(pattern, address)),
  };
}
