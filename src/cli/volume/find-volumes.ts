/** Finds volumes, which belong to nodes: selects the nodes to ask, and collects their answers. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import type { Connection } from "../../client/connection.js";
import { byName } from "../../client/objects.js";
import { listPins, type Pins } from "../../client/volumes/pins.js";
import { type KnownVolume, knownVolumes, type LocatedVolume } from "../../client/volumes/volume-states.js";
import { askEachNode, nodesToAsk } from "../ask-each-node.js";
import { CommandError } from "../failure.js";
import { timestampText } from "../render/time-ago.js";

export type { LocatedVolume };

/** Returns what a node says of a volume as JSON; the keys are documented and must not change. */
export function volumeJson(volume: LocatedVolume): Record<string, unknown> {
  const { name, driver, nodeId, node, mountpoint, createdAt, labels, options, users } = volume;
  return { name, driver, nodeId, node, mountpoint, created: timestampText(createdAt), labels, options, users };
}

export interface VolumeListing {
  readonly volumes: readonly LocatedVolume[];
  /** The reasons why some nodes may have more volumes: "host3 is down". */
  readonly problems: readonly string[];
  /** The ids of those nodes. */
  readonly silentNodeIds: ReadonlySet<string>;
}

/** The limit on nodes or problems that an error lists, which keeps the message short. */
const MAX_NAMED = 5;

/** Asks the nodes for their volumes. A node that does not answer does not affect the others. @param name the name of the volumes; empty for all */
export async function findVolumes(
  connection: Connection,
  nodes: readonly Node[],
  name = "",
  withUsage = false,
): Promise<VolumeListing> {
  const volumes: LocatedVolume[] = [];
  const problems: string[] = [];
  const silentNodeIds = new Set<string>();
  const list = ({ id }: Node) =>
    connection.call(VolumeAccessService.list, { nodeId: id, name, withUsage: withUsage || undefined });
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
}

export interface KnownListing extends VolumeListing {
  readonly volumes: readonly KnownVolume[];
  readonly nodes: readonly Node[];
  readonly pins: Pins;
}

/** Asks the nodes for their volumes, and the leader what they are to the cluster. */
export async function findKnownVolumes(
  connection: Connection,
  { node, name = "", withUsage }: VolumeQuery,
): Promise<KnownListing> {
  const nodes = await nodesToAsk(connection, node);
  const [listing, pins] = await Promise.all([findVolumes(connection, nodes, name, withUsage), listPins(connection)]);
  const known = knownVolumes({ ...listing, nodes, isWholeCluster: node === undefined }, pins);
  return { ...listing, volumes: known.filter((volume) => name === "" || volume.name === name), nodes, pins };
}

/** Reports that all nodes were asked and none has the volume. */
export class NoSuchVolumeError extends CommandError {
  override readonly name = "NoSuchVolumeError";
}

/** Finds the one volume that a name means, as {@link onlyVolume} does. */
export async function findVolume(
  connection: Connection,
  nodes: readonly Node[],
  name: string,
  purpose: "show" | "remove",
): Promise<LocatedVolume> {
  return onlyVolume(await findVolumes(connection, nodes, name), name, purpose);
}

/**
 * Returns the one volume that a name means.
 * @param listing the volumes of that name
 * @param purpose for removal, the volume must not also be on another node, which may not answer now
 * @throws CommandError when there is none, or more than one
 */
export function onlyVolume<Volume extends LocatedVolume>(
  { volumes, problems }: { readonly volumes: readonly Volume[]; readonly problems: readonly string[] },
  name: string,
  purpose: "show" | "remove",
): Volume {
  if (name === "") throw new CommandError("no such volume: the argument is empty");
  const [first, ...others] = volumes;
  const unknown = problems.length > 0 ? ` (${problems.slice(0, MAX_NAMED).join("; ")})` : "";
  if (!first) {
    const text = `no such volume: ${name}${unknown}`;
    throw unknown === "" ? new NoSuchVolumeError(text) : new CommandError(text);
  }
  if (others.length > 0) {
    const names = volumes.slice(0, MAX_NAMED).map(({ node }) => node);
    const more = volumes.length > MAX_NAMED ? ` and ${volumes.length - MAX_NAMED} more` : "";
    throw new CommandError(
      `volume ${name} exists on ${volumes.length} nodes: choose one with --node: ${names.join(", ")}${more}`,
    );
  }
  if (purpose === "remove" && unknown !== "") {
    throw new CommandError(
      `volume ${name} is on node ${first.node}, and may be on others too${unknown}: add --node ${first.node}`,
    );
  }
  return first;
}
