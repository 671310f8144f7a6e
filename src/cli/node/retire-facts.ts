/** Reads what the cluster knows of a node's data. It asks the node nothing, so it also works for a dead one. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { PATHS_CONFIG_SUFFIX, pathsConfigName } from "../../model/stacks/project-volumes.js";
import { recordIn } from "../../model/stacks/record-config.js";
import type { Connection } from "../../operations/connection.js";
import { listConfigs, listNodes, listServices, listTasks } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { NodeFacts } from "./retire-data.js";

export async function observeNode(connection: Connection, node: Node): Promise<NodeFacts> {
  const [nodes, services, tasks, pins, configs] = await Promise.all([
    listNodes(connection),
    listServices(connection),
    listTasks(connection, { nodeIds: [node.id] }),
    listPins(connection),
    listConfigs(connection),
  ]);
  // The config of a project with a long name has a digest of it.
  const stacks = new Map(services.flatMap((one) => stackOf(one) ?? []).map((one) => [pathsConfigName(one), one]));
  const paths = configs.flatMap((config) => {
    const name = config.spec?.annotations?.name ?? "";
    if (!name.endsWith(PATHS_CONFIG_SUFFIX)) return [];
    const project = stacks.get(name) ?? name.slice(0, -PATHS_CONFIG_SUFFIX.length);
    // A damaged config is for the next `up` to report. The mounts of the services still show the paths.
    return recordIn(config)?.paths?.paths.map((path) => ({ ...path, project })) ?? [];
  });
  return { node, nodes, services, tasks, pins, paths };
}
