/** Asks the nodes which copies of volumes hold files. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { type KeptVolume, type NodeVolume, VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { volumeKind } from "../../model/volumes/volume-use.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { nameList } from "../name-list.js";
import { askEachNode, type NodeLocation } from "../nodes/ask-each-node.js";

/** A node's copy of a local volume that is not per-node. */
export interface FilledCopy extends NodeLocation {
  readonly name: string;
  /** The stack that has created it. */
  readonly stack: string | undefined;
  /** Set for a directory of the host that may be the very one that other nodes have, as on NFS. */
  readonly mayBeShared?: true;
}

/** An anonymous volume that a node keeps after the end of its task. */
export interface KeptCopy extends NodeLocation, KeptVolume {
  readonly name: string;
}

export interface FilledCopies {
  /** Absent when there are none. */
  readonly kept?: readonly KeptCopy[];
  readonly copies: readonly FilledCopy[];
  /** The nodes that may have more, because they or their engines have not answered. */
  readonly unsureNodeIds: readonly string[];
  /** The names of the volumes that some node has, with files or without. */
  readonly names: readonly string[];
}

export const NO_COPIES: FilledCopies = { copies: [], unsureNodeIds: [], names: [] };

/**
 * @param pins they tell which anonymous volumes are a replica's own. The nodes look into no anonymous volume.
 * @throws ClientError when the manager cannot ask any node
 */
export async function findFilledCopies(
  connection: Connection,
  nodes: readonly Node[],
  pins: readonly VolumePin[],
  timeoutMs?: number,
): Promise<FilledCopies> {
  const replies = await askEachNode(
    nodes.filter(({ description }) => description && !isDockerNode(description)),
    ({ id }) =>
      connection.call(
        VolumeAccessService.list,
        { nodeId: id, name: "", withFiles: true, withCopyIds: true },
        timeoutMs,
      ),
  );
  const volumes = replies
    .toSorted((a, b) => a.location.nodeId.localeCompare(b.location.nodeId))
    .flatMap((reply) => ("answer" in reply ? reply.answer.volumes.map((one) => ({ ...one, ...reply.location })) : []));
  const kept = volumes.flatMap(({ name, nodeId, node, kept }) => (kept ? { ...kept, name, nodeId, node } : []));
  const own = new Map(pins.filter(({ name }) => ANONYMOUS_NAME.test(name)).map((pin) => [pin.name, pin]));
  const filled = volumes.filter(
    (volume) => (volume.hasFiles ?? own.get(volume.name)?.hasData) && volumeKind(volume) === "local",
  );
  const shared = await sharedDirectories(connection, filled, timeoutMs);
  return {
    ...(kept.length > 0 && { kept }),
    copies: filled.map((copy) => {
      const { name, nodeId, node, labels } = copy;
      const stack = labels[STACK_LABEL] ?? own.get(name)?.stack;
      return { name, nodeId, node, stack, ...(shared.has(copy) && { mayBeShared: true }) };
    }),
    unsureNodeIds: replies.flatMap((reply) =>
      "answer" in reply && !reply.answer.problem ? [] : reply.location.nodeId,
    ),
    names: [...new Set(volumes.map(({ name }) => name))],
  };
}

/** Selects the directories that several nodes have, unless a node shows that its own is another, on its own disk. */
async function sharedDirectories(
  connection: Connection,
  copies: readonly (NodeVolume & NodeLocation)[],
  timeoutMs: number | undefined,
): Promise<ReadonlySet<NodeVolume>> {
  const byName = Map.groupBy(copies, ({ name }) => name);
  const doubtful = copies.filter(({ name }) => directoryOf(name) !== undefined && byName.get(name)!.length > 1);
  const hasTwin = (copy: NodeVolume): boolean =>
    Boolean(copy.copyId) && byName.get(copy.name)!.some((one) => one !== copy && one.copyId === copy.copyId);
  const shared = await Promise.all(
    [...Map.groupBy(doubtful, ({ nodeId }) => nodeId)].map(async ([nodeId, own]) => {
      const paths = own.map(({ name }) => directoryOf(name)!);
      const found = await unlessFailed(
        connection.call(VolumeAccessService.findDirectories, { nodeId, paths }, timeoutMs),
      );
      return own.filter((copy) => hasTwin(copy) || !found?.local.includes(directoryOf(copy.name)!));
    }),
  );
  return new Set(shared.flat());
}

/** Returns "node a" or "nodes a, b". */
export function nodesText(copies: readonly NodeLocation[]): string {
  return `${copies.length === 1 ? "node" : "nodes"} ${nameList(copies.map(({ node }) => node))}`;
}
