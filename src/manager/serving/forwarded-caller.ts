/** This module finds out in whose name this manager forwards a call to the leader. */
import type { ForwardedCaller } from "../../api/proxy/forwarded-metadata.js";
import type { CallContext } from "../../api/server-call.js";
import type { CallerIdentity } from "../../security/identity.js";
import { ORGANIZATIONAL_UNIT } from "../../security/pki/organizational-unit.js";

/**
 * Returns on whose behalf a call is forwarded to the leader.
 * @returns "self" for a call over this host's socket, because anybody who may open it speaks for this manager
 * @throws StatusError for a caller that may not call
 */
export function forwardedCaller(callers: CallerIdentity, context: CallContext): ForwardedCaller | "self" | undefined {
  if (context.isLocal) return "self";
  const { caller } = callers.origin(context);
  if (!caller) return undefined;
  const { nodeId, role, organization = "" } = caller;
  return { nodeId, organizationalUnit: ORGANIZATIONAL_UNIT[role] ?? "", clusterId: organization };
}
