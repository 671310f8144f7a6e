/** Finds the settings of services that a Docker leader would store and then ignore. */
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import type { SpecWrite } from "../migrate/check/docker-leader.js";
import { isDockerNode } from "../model/labels/node-labels.js";
import type { Connection } from "../operations/connection.js";
import { listNodes } from "../operations/objects.js";

export interface FeatureRefusal {
  readonly spec: ServiceSpec;
  readonly reason: string;
}

/**
 * A leader of tswarm makes this check itself, so the manager's code is loaded only under one of Docker's.
 * @param writes is called only then
 * @throws ClientError
 */
export async function featureRefusals(
  connection: Connection,
  writes: () => readonly SpecWrite[],
): Promise<readonly FeatureRefusal[]> {
  const managers = await listNodes(connection, { roles: [NodeRole.MANAGER] });
  const leader = managers.find(({ managerStatus }) => managerStatus?.leader);
  if (!isDockerNode(leader?.description)) return [];
  const { refusalUnder } = await import("../migrate/check/docker-leader.js");
  return writes().flatMap((write) => {
    const reason = refusalUnder(managers, write);
    return reason ? { spec: write.spec, reason } : [];
  });
}
