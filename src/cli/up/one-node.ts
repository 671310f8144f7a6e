/** The stage of `tsctl up` that keeps a project on one node if a service, such as Traefik, watches Docker's socket. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import type { Connection } from "../../operations/connection.js";
import { askEachNode } from "../../operations/nodes/ask-each-node.js";
import { ASK_TIMEOUT_MS } from "../../operations/volumes/left-data-warnings.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { Stack } from "../../rollout/stack.js";
import { findWatcher, planOneNode } from "../../stacks/project/one-node.js";
import { pinnedVolumes } from "../../stacks/takeover/plan.js";
import type { ProjectFacts } from "./observe.js";
import type { StageResult } from "./stage.js";

export async function keepOnOneNode(stack: Stack, facts: ProjectFacts): Promise<StageResult> {
  const { connection, services, networks, nodes, ownNodeId } = facts;
  const watcher = findWatcher(stack, services, networks);
  if (!watcher) return { stack };
  const copies = await findCopies(connection, nodes, pinnedVolumes([...stack.services, watcher]));
  const plan = planOneNode(stack, watcher, { nodes, services, copies, ownNodeId });
  return { stack: plan.stack, notes: plan.line ? [plan.line] : [], warnings: plan.warning ? [plan.warning] : [] };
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
