/** Reads the state of the ingress: settings, routes, certificates and proxies. */
import { IngressService, type IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { type Connection, hasStatus } from "../connection.js";
import { Status } from "../rpc-status.js";

/** @returns undefined if the leader, or the manager that is asked, runs Docker @throws ClientError */
export async function getIngress(connection: Connection, timeoutMs?: number): Promise<IngressStatus | undefined> {
  try {
    return await connection.call(IngressService.getIngress, {}, timeoutMs);
  } catch (error) {
    if (hasStatus(error, Status.UNIMPLEMENTED) || refusalOf(error, "docker-leader")) return undefined;
    throw error;
  }
}

/** @throws ClientError, also where {@link getIngress} returns undefined */
export function requireIngress(connection: Connection): Promise<IngressStatus> {
  return connection.call(IngressService.getIngress, {});
}
