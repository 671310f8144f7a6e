/** Finds the services whose data is on a node without their devices or privileges, so that they would wait for ever. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ENGINE_PROBLEM_LABEL } from "../../model/labels/node-labels.js";
import { lackOfNode } from "../../model/privileges/node-lack.js";
import { quote } from "../../model/text/shell-quote.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { nodeName } from "../../operations/objects.js";
import { allowedNodes } from "../../operations/volumes/left-data-warnings.js";
import { startingServices } from "../../rollout/checks/node-obstacles.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { StackService } from "../../rollout/stack.js";
import { pinnedVolumes } from "../../stacks/takeover/plan.js";
import { findCopies } from "./one-node.js";

export async function dataApartFromDevices(
  connection: Connection,
  plan: StackPlan,
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const choosy = startingServices(plan)
    .map(({ wanted }) => wanted)
    .filter(({ spec }) => nodes.some(({ description }) => lackOfNode(containerOf(spec.task), description)));
  if (choosy.length === 0) return [];
  const copies = await findCopies(connection, nodes, pinnedVolumes(choosy));
  return choosy.flatMap((service) => apartTexts(service, copies, nodes));
}

/** @param copies the ids of the nodes that have each volume */
export function apartTexts(
  service: StackService,
  copies: ReadonlyMap<string, readonly string[]>,
  nodes: readonly Node[],
): readonly string[] {
  const lackOf = ({ description }: Node) => lackOfNode(containerOf(service.spec.task), description);
  const able = allowedNodes(service.spec, nodes).find((node) => !lackOf(node));
  // That no node at all can run the service is an obstacle of its own.
  if (!able) return [];
  return pinnedVolumes([service]).flatMap((volume) => {
    const holders = nodes.filter(({ id }) => copies.get(volume)?.includes(id));
    // A node whose engine does not answer reports no privileges.
    const isKnown =
      holders.length > 0 && holders.every(({ description }) => !description?.engine?.labels[ENGINE_PROBLEM_LABEL]);
    if (!isKnown || !holders.every(lackOf)) return [];
    const { fact, remedy } = lackOf(holders[0]!)!;
    const directory = directoryOf(volume);
    const move = directory
      ? `"tsctl backup create ${quote(volume)}" and then "tsctl backup restore ${quote(volume)} --to ${nodeName(able)}"`
      : `"tsctl volume move ${volume} --to ${nodeName(able)}"`;
    return `service ${service.name} has its data in ${directory ?? volume} on node ${nodeName(holders[0]!)}, which ${fact}; ${remedy}; or move the data with ${move}`;
  });
}
