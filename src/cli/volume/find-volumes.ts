/** Finds the one volume that a command's argument means, although several nodes may have one of that name. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { firstFew } from "../../model/text/format.js";
import type { Connection } from "../../operations/connection.js";
import { findVolumes } from "../../operations/volumes/find-volumes.js";
import type { LocatedVolume } from "../../operations/volumes/volume-states.js";
import { CommandError } from "../failure.js";
import { timestampText } from "../render/time-ago.js";

export type { LocatedVolume };

/** Returns what a node says of a volume as JSON; the keys are documented and must not change. */
export function volumeJson(volume: LocatedVolume): Record<string, unknown> {
  const { name, driver, nodeId, node, mountpoint, createdAt, labels, options, users } = volume;
  return { name, driver, nodeId, node, mountpoint, created: timestampText(createdAt), labels, options, users };
}

/** The limit on nodes or problems that an error lists, which keeps the message short. */
const MAX_NAMED = 5;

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
    const doubt = unknown && `; the volume may be on a node that could not be asked${unknown}`;
    const text = `no such volume: ${name}${doubt}`;
    throw unknown === "" ? new NoSuchVolumeError(text) : new CommandError(text);
  }
  if (others.length > 0) {
    const nodes = volumes.map(({ node }) => node);
    throw new CommandError(
      `volume ${name} exists on ${volumes.length} nodes: ${firstFew(nodes, MAX_NAMED)}; choose one of them with --node`,
    );
  }
  if (purpose === "remove" && unknown !== "") {
    throw new CommandError(
      `volume ${name} was not removed, because a node that could not be checked may have a volume of the same name${unknown}; to remove the volume on ${first.node}, add --node ${first.node}`,
    );
  }
  return first;
}
