/** Explains why a cluster has no history, or one with gaps. */
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasFeature, isDockerNode } from "../../model/labels/node-labels.js";
import { type Connection, hasStatus, RpcError } from "../connection.js";
import { listNodes, nodeName } from "../objects.js";
import { Status } from "../rpc-status.js";

/** Reports that the manager is too old to have a history. */
export class NoHistoryError extends RpcError {}

const NO_HISTORY = "a manager runs an earlier release of tswarm, which keeps no history; upgrade all managers first";

/** Throws an error again, or a NoHistoryError if it is that of a manager which does not know the call. */
export function explainOutdated(error: unknown, message = NO_HISTORY): never {
  throw hasStatus(error, Status.UNIMPLEMENTED) ? new NoHistoryError(message, error.code) : error;
}

/** Says why nothing is being recorded; undefined while the leader records. @throws RpcError */
export async function whyNotRecording(connection: Connection): Promise<string | undefined> {
  const managers = await listNodes(connection, { roles: [NodeRole.MANAGER] });
  const leader = managers.find(({ managerStatus }) => managerStatus?.leader);
  if (!leader?.description || hasFeature(leader.description, "history")) return undefined;
  const runs = isDockerNode(leader.description) ? "Docker" : "an earlier release of tswarm";
  return `the latest events may be missing, because the leader, ${nodeName(leader)}, runs ${runs}, which records no events`;
}
