/** Lists volumes by asking each node, since the managers store only pins. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import type { Connection } from "../connection.js";
import { askEachNode, nodesToAsk } from "../nodes/ask-each-node.js";
import { byName } from "../objects.js";
import { listPins, type Pins } from "./pins.js";
import { type KnownVolume, knownVolumes, type LocatedVolume } from "./volume-states.js";

export interface VolumeListing {
  readonly volumes: readonly LocatedVolume[];
  /** The reasons why some nodes may have more volumes: "host3 is down". */
  readonly problems: readonly string[];
  /** The ids of those nodes. */
  readonly silentNodeIds: ReadonlySet<string>;
}

/** Asks the nodes for their volumes. A node that does not answer does not affect the others. @param name the name of the volumes; empty for all */
export async function findVolumes(
  connection: Connection,
  nodes: readonly Node[],
  name = "",
  withUsage = false,
  withFiles?: true,
): Promise<VolumeListing> {
  const volumes: LocatedVolume[] = [];
  const problems: string[] = [];
  const silentNodeIds = new Set<string>();
  const list = ({ id }: Node) =>
    connection.call(VolumeAccessService.list, { nodeId: id, name, withUsage: withUsage || undefined, withFiles });
  for (const reply of await askEachNode(nodes, list)) {
    const { location } = reply;
    if ("answer" in reply) volumes.push(...reply.answer.volumes.map((volume) => ({ ...volume, ...location })));
    if ("answer" in reply && reply.answer.problem === "") continue;
    problems.push("answer" in reply ? `node ${location.node}: ${reply.answer.problem}` : reply.problem);
    silentNodeIds.add(location.nodeId);
  }
  return {
    volumes: volumes.sort((a, b) => byName(a.name, b.name) || byName(a.node, b.node)),
    problems: problems.sort(byName),
    silentNodeIds,
  };
}

/** What to find out about volumes. */
export interface VolumeQuery {
  /** Names the only node to ask. */
  readonly node?: string | undefined;
  /** The name of the volumes; all when absent. */
  readonly name?: string;
  readonly withUsage: boolean;
  /** Whether the nodes say which volumes have files, and which anonymous ones they keep. */
  readonly withFiles?: true | undefined;
}

export interface KnownListing extends VolumeListing {
  readonly volumes: readonly KnownVolume[];
  readonly nodes: readonly Node[];
  readonly pins: Pins;
}

/** Asks the nodes for their volumes, and the leader what they are to the cluster. */
export async function findKnownVolumes(
  connection: Connection,
  { node, name = "", withUsage, withFiles }: VolumeQuery,
): Promise<KnownListing> {
  const nodes = await nodesToAsk(connection, node);
  const [listing, pins] = await Promise.all([
    findVolumes(connection, nodes, name, withUsage, withFiles),
    listPins(connection),
  ]);
  const known = knownVolumes({ ...listing, nodes, isWholeCluster: node === undefined }, pins);
  return { ...listing, volumes: known.filter((volume) => name === "" || volume.name === name), nodes, pins };
}
