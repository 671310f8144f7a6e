/** Reads what the nodes' load balancers have counted. */
import { InspectorService, type TrafficRequest, type TrafficResponse } from "../../api/generated/tswarm/v1/link.js";
import type { Connection } from "../connection.js";

/** @throws ClientError, also when the leader is Docker's */
export function readTraffic(connection: Connection, request: Partial<TrafficRequest> = {}): Promise<TrafficResponse> {
  return connection.call(InspectorService.traffic, { serviceIds: [], history: false, flows: false, ...request });
}
