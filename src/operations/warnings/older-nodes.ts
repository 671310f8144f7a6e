/** Reports the harmless settings of a service that nodes of an older version will ignore. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { hasFeature, isTswarmAgent } from "../../model/labels/node-labels.js";
import { hostnamesText, PREFER_LABEL, prefersSameNode } from "../../model/network/load-balancing.js";
import type { Connection } from "../connection.js";
import { listNodes } from "../objects.js";

/** @param before undefined for a new service @throws RpcError */
export async function olderNodeWarnings(
  connection: Connection,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): Promise<readonly string[]> {
  if (!prefersSameNode(spec) || prefersSameNode(before)) return [];
  const nodes = await listNodes(connection);
  const older = nodes.filter(({ description }) => isTswarmAgent(description) && !hasFeature(description, "same-node"));
  if (older.length === 0) return [];
  // The leader tells the nodes about the preference.
  const leader = older.filter(({ managerStatus }) => managerStatus?.leader);
  const where = leader.length > 0 ? `on any node until ${hostnamesText(leader)}, the leader, is upgraded` : "there";
  return [
    `tswarm on ${hostnamesText(older)} is too old for the label ${PREFER_LABEL}, so the label has no effect ${where}; to upgrade the nodes, run "tsctl upgrade"`,
  ];
}
