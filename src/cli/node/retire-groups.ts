/** Finds the volumes and the services of a dead node that have to get the same new node. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { isDown } from "../../model/nodes/node-state.js";
import { tiedNode } from "../../model/nodes/node-ties.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { isSpread } from "../../model/volumes/volume-use.js";
import { serviceName } from "../../operations/objects.js";
import { watchesNode } from "../../stacks/project/one-node.js";
import type { NodeData, NodeFacts } from "./retire-data.js";

export interface VolumeGroup {
  readonly volumes: readonly string[];
  readonly services: readonly string[];
}

/** Joins the volumes that share a service. @param together the names of services that count as one */
export function volumeGroups(data: readonly NodeData[], together: readonly string[]): readonly VolumeGroup[] {
  let groups: VolumeGroup[] = [{ volumes: [], services: together }];
  for (const { volume, services } of data) {
    if (volume === undefined) continue;
    const joined = groups.filter((group) => group.services.some((one) => services.includes(one)));
    groups = groups
      .filter((group) => !joined.includes(group))
      .concat({
        volumes: [...joined.flatMap((group) => group.volumes), volume],
        services: [...new Set([...joined.flatMap((group) => group.services), ...services])],
      });
  }
  return groups.filter(({ volumes }) => volumes.length > 0);
}

/**
 * Names the tied services that stay on one node, because a service such as Traefik sees only its own.
 * @returns also that node, if an earlier run has chosen it
 */
export function keptTogether({ node, nodes, services, pins }: NodeFacts): {
  readonly services: readonly string[];
  readonly nodeId: string | undefined;
} {
  const watchers = services.filter(({ spec }) => tiedNode(spec) && watchesNode(spec!));
  const tied = services.filter(({ spec }) => tiedNode(spec) === node.id && !isSpread(spec!));
  const watched = tied.filter((service) => watchers.some((watcher) => sees(watcher, service)));
  const names = watched.map(serviceName);
  const volumes = pins.uses.flatMap((use) => (use.isPinned && names.includes(use.serviceName) ? use.volume : []));
  const chosen = [
    ...pins.pins.flatMap(({ name, nodeId }) => (volumes.includes(name) ? nodeId : [])),
    ...watchers.flatMap((watcher) => (watched.some((one) => sees(watcher, one)) ? tiedNode(watcher.spec)! : [])),
  ];
  return { services: names, nodeId: chosen.find((id) => nodes.some((one) => one.id === id && !isDown(one))) };
}

function sees(watcher: Service, service: Service): boolean {
  const networks = serviceNetworks(watcher.spec).map(({ target }) => target);
  return (
    stackOf(watcher) === stackOf(service) ||
    serviceNetworks(service.spec).some(({ target }) => networks.includes(target))
  );
}
