/** The stage of `tsctl up` that keeps a project on one node if a service, such as Traefik, watches Docker's socket. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { askEachNode } from "../../operations/nodes/ask-each-node.js";
import { findNode, listNetworks, listNodes, listServices, SELF } from "../../operations/objects.js";
import { ASK_TIMEOUT_MS } from "../../operations/volumes/left-data-warnings.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { Stack } from "../../rollout/stack.js";
import { findWatcher, planOneNode } from "../../stacks/project/one-node.js";
import { pinnedVolumes } from "../../stacks/takeover/plan.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import { isThisNode } from "../settings.js";

/**
 * Changes nothing in the cluster.
 * @param invocation one whose warnings --strict does not count: the service may need only the cluster's API
 * @param stack with its final mounts
 */
export async function onOneNode(
  { settings, terminal, flags }: Invocation,
  connection: Connection,
  stack: Stack,
): Promise<Stack> {
  const [services, networks] = await Promise.all([listServices(connection), listNetworks(connection)]);
  const watcher = findWatcher(stack, services, networks);
  if (!watcher) return stack;
  const nodes = await listNodes(connection);
  const own = isThisNode(settings.socket) ? await unlessFailed(findNode(connection, SELF)) : undefined;
  const copies = await findCopies(connection, nodes, pinnedVolumes([...stack.services, watcher]));
  const plan = planOneNode(stack, watcher, { nodes, services, copies, ownNodeId: own?.id });
  if (plan.line && !flags.quiet) printNotes(terminal, [plan.line]);
  if (plan.warning) printWarnings(terminal, [plan.warning]);
  return plan.stack;
}

/** A volume without a pin is on the nodes that have one of its name. */
export async function findCopies(
  connection: Connection,
  nodes: readonly Node[],
  names: readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { pins } = await listPins(connection);
  const copies = new Map(pins.filter(({ nodeId }) => nodeId).map(({ name, nodeId }) => [name, [nodeId]]));
  const unpinned = names.filter((name) => !copies.has(name));
  if (unpinned.length === 0) return copies;
  const directories = { names: unpinned.filter(directoryOf), keeps: false, takesFiles: true };
  const list = ({ id }: Node) =>
    connection.call(VolumeAccessService.list, { nodeId: id, name: "", directories }, ASK_TIMEOUT_MS);
  for (const reply of await askEachNode(nodes, list)) {
    const found = "answer" in reply ? reply.answer.volumes.map(({ name }) => name) : [];
    for (const name of unpinned.filter((one) => found.includes(one)))
      copies.set(name, [...(copies.get(name) ?? []), reply.location.nodeId]);
  }
  return copies;
}
