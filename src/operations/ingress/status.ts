/** Reads the state of the ingress: settings, routes, certificates and proxies. */
import { IngressService, type IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { type Connection, hasStatus, RpcError } from "../connection.js";
import { Status } from "../rpc-status.js";

/** @returns undefined while the leader runs Docker, or a manager runs an older version @throws ClientError */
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
  return connection.call(IngressService.getIngress, {}).catch(explainOutdated);
}

/** Throws the error, or a better one for a manager that does not know the ingress. */
export function explainOutdated(error: unknown, lacks = "HTTPS proxy"): never {
  if (!hasStatus(error, Status.UNIMPLEMENTED)) throw error;
  const text = `a manager runs an earlier release of tswarm, which has no ${lacks}; upgrade all managers first`;
  throw new RpcError(text, Status.UNIMPLEMENTED);
}
