/** Decides which members' entries count as rows. The module is pure. */
import type { DockerNodes_Node } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../collections/get-or-add.js";
import type { GossipedRows } from "../../link/merged-rows.js";
import { isDockerMember, type TableChange } from "./messages.js";
import type { TableMember } from "./networkdb-machine.js";
import { rowsOf, type TaskRow } from "./tables.js";

export interface Beliefs {
  readonly tunnelAddress: string;
  readonly members: readonly TableMember[];
  readonly networkIds: readonly string[];
  readonly ingressId: string | undefined;
  /** Docker's nodes as the managers name them; undefined while no manager does, so that every member is believed. */
  readonly dockerNodes: readonly DockerNodes_Node[] | undefined;
}

const decoded = new WeakMap<readonly TableChange[], readonly TaskRow[]>();

export function believedRows(beliefs: Beliefs): GossipedRows {
  const { tunnelAddress, members, networkIds } = beliefs;
  const taken = new Set(members.filter(({ state }) => state === "alive").map(({ address }) => address));
  const rows: TaskRow[] = [];
  const knownNodeIds = new Set<string>();
  for (const member of members) {
    // A host that has changed sides, or whose Docker has restarted, has a new name at the old address.
    const isGone = member.state === "left" || (member.state !== "alive" && taken.has(member.address));
    if (isGone || member.hasSynced) knownNodeIds.add(member.name);
    const isDocker = isDockerMember(member.name);
    if (isGone || (isDocker && !isNamed(member, beliefs))) continue;
    for (const row of networkIds.flatMap((networkId) => rowsOn(member, networkId))) {
      // Others may still have the rows of the Docker Engine that this node was.
      if (row.endpoint.tunnelAddress === tunnelAddress) continue;
      // Our nodes are probed through their tunnels. Docker's are not, and their tasks end with their daemon.
      const isDead = isDocker && member.state === "dead";
      rows.push(isDead ? { ...row, endpoint: { ...row.endpoint, isUnreachable: true } } : row);
    }
  }
  return { rows, knownNodeIds };
}

function isNamed(member: TableMember, { dockerNodes, ingressId = "" }: Beliefs): boolean {
  if (!dockerNodes || dockerNodes.some(({ address }) => address === member.address)) return true;
  // A host with several addresses may gossip from another one than it reaches the managers from.
  const addresses = new Set(rowsOn(member, ingressId).map(({ endpoint }) => endpoint.address));
  return dockerNodes.some(({ ingressAddress }) => ingressAddress !== "" && addresses.has(ingressAddress));
}

function rowsOn(member: TableMember, networkId: string): readonly TaskRow[] {
  const entries = member.entries.entriesOf(networkId);
  return getOrAdd(decoded, entries, () => rowsOf(entries));
}
