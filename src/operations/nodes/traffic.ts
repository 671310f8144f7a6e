/** Reads what the nodes' load balancers have counted. */
import { InspectorService, type TrafficRequest, type TrafficResponse } from "../../api/generated/tswarm/v1/link.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { type Connection, hasStatus, RpcError } from "../connection.js";
import { Status } from "../rpc-status.js";

/** @throws ClientError, also when the managers cannot collect traffic */
export async function readTraffic(
  connection: Connection,
  request: Partial<TrafficRequest> = {},
): Promise<TrafficResponse> {
  try {
    return await connection.call(InspectorService.traffic, {
      serviceIds: [],
      history: false,
      flows: false,
      ...request,
    });
  } catch (error) {
    const isUnknown = hasStatus(error, Status.UNIMPLEMENTED);
    // While one of Docker's managers leads, ours say so themselves.
    if (!isUnknown || refusalOf(error, "docker-leader")) throw error;
    throw new RpcError(
      "a manager runs a release of tswarm that does not collect traffic statistics; upgrade all managers",
      error.code,
    );
  }
}
