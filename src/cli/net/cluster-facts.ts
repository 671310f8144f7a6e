/** Reads what the commands of `tsctl net` start from: the cluster's objects, and the state of the nodes' kernels. */
import { InspectorService } from "../../api/generated/tswarm/v1/link.js";
import { orMissing } from "../../diagnosis/missing-evidence.js";
import type { Connection } from "../../operations/connection.js";
import { listNetworks, listNodes, listServices, listTasks } from "../../operations/objects.js";
import type { ClusterFacts } from "./check/plan.js";

export async function listFacts(connection: Connection): Promise<ClusterFacts> {
  const [nodes, networks, services, tasks] = await Promise.all([
    listNodes(connection),
    listNetworks(connection),
    listServices(connection),
    listTasks(connection),
  ]);
  return { nodes, networks, services, tasks };
}

/** Asks for the objects that have drifted; most others are only counted. */
export function observeKernels(connection: Connection, serviceId = "") {
  const request = { requestId: 0, networkId: "", serviceId, wantsSummary: true };
  return orMissing(connection.call(InspectorService.observe, request));
}
