/** Decides which members' entries count as rows. The module is pure. */

import type { DockerNodes_Node } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { isDockerMember } from "../../../model/network/gossip-member.js";
import type { TaskRow } from "../../cluster-view.js";
import type { GossipedRows } from "../../link/merged-rows.js";
import type { TableChange } from "./messages.js";
import type { TableMember } from "./networkdb-machine.js";
import { isOpenToDocker, rowsOf, type TableNetwork } from "./tables.js";

export interface Beliefs {
  readonly tunnelAddress: string;
  readonly members: readonly TableMember[];
  readonly networks: readonly TableNetwork[];
  /** Docker's nodes as the managers name them; undefined while no manager does, so that every member is believed. */
  readonly dockerNodes: readonly DockerNodes_Node[] | undefined;
}

const decoded = new WeakMap<readonly TableChange[], readonly TaskRow[]>();

export function believedRows(beliefs: Beliefs): GossipedRows {
  const { tunnelAddress, members, networks } = beliefs;
  const taken = new Set(members.filter(({ state }) => state === "alive").map(({ address }) => address));
  const rows: TaskRow[] = [];
  const knownNodeIds = new Set<string>();
  for (const member of members) {
    // A host that has changed sides, or whose Docker has restarted, has a new name at the old address.
    const isGone = member.state === "left" || (member.state !== "alive" && taken.has(member.address));
    if (isGone || member.hasSynced) knownNodeIds.add(member.name);
    const isDocker = isDockerMember(member.name);
    if (isGone || (isDocker && !isNamed(member, beliefs))) continue;
    const shared = isDocker ? networks.filter(isOpenToDocker) : networks;
    for (const row of shared.flatMap((network) => rowsOn(member, network))) {
      // Others may still have the rows of the Docker Engine that this node was.
      if (row.endpoint.tunnelAddress === tunnelAddress) continue;
      // Our nodes are probed through their tunnels. Docker's are not, and their tasks end with their daemon.
      const isDead = isDocker && member.state === "dead";
      rows.push(isDead ? { ...row, endpoint: { ...row.endpoint, isUnreachable: true } } : row);
    }
  }
  return { rows, knownNodeIds };
}

function isNamed(member: TableMember, { dockerNodes, networks }: Beliefs): boolean {
  if (!dockerNodes || dockerNodes.some(({ address }) => address === member.address)) return true;
  // A host with several addresses may gossip from another one than it reaches the managers from.
  const rows = networks.filter(({ ingress }) => ingress).flatMap((network) => rowsOn(member, network));
  const addresses = new Set(rows.map(({ endpoint }) => endpoint.address));
  return dockerNodes.some(({ ingressAddress }) => ingressAddress !== "" && addresses.has(ingressAddress));
}

function rowsOn(member: TableMember, { id }: TableNetwork): readonly TaskRow[] {
  const entries = member.entries.entriesOf(id);
  return getOrAdd(decoded, entries, () => rowsOf(entries));
}
