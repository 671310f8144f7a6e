/** Explains why a cluster's history has gaps. */
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import type { Connection } from "../connection.js";
import { listNodes, nodeName } from "../objects.js";

/** Says why nothing is being recorded; undefined while the leader records. @throws RpcError */
export async function whyNotRecording(connection: Connection): Promise<string | undefined> {
  const managers = await listNodes(connection, { roles: [NodeRole.MANAGER] });
  const leader = managers.find(({ managerStatus }) => managerStatus?.leader);
  if (!leader || !isDockerNode(leader.description)) return undefined;
  return `the latest events may be missing, because the leader, ${nodeName(leader)}, runs Docker, which records no events`;
}
