/** Takes back a join that has failed after the cluster had admitted the node. */
import { NodeIdentityService } from "../../api/generated/tswarm/v1/identity.js";
import type { Log } from "../../log/log.js";
import { callAndClose, openChannel } from "../../rpc/client-call.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { TlsIdentity } from "../../security/tls/tls-identity.js";
import { grpcTarget } from "../../security/transport.js";

/** The text with which managers reject every request of a node that was removed. */
export const REMOVED_TEXT = /was removed from swarm/;
/** Long enough to span an election. */
const CALL_TIMEOUT_MS = 10_000;

/**
 * Asks one manager after the other to remove the node.
 * @returns the failure, whose message says how to remove the node if no manager has done so
 */
export async function withdrawAfter(
  failure: Error,
  { nodeId, certificate }: { readonly nodeId: string; readonly certificate: NodeCertificate },
  managers: readonly string[],
  log: Log,
): Promise<Error> {
  const reasons = new Map<string, string>();
  // The removal closes the node's connections, often before its answer. The next call then learns of it.
  for (const address of [...managers, ...managers]) {
    try {
      const client = openChannel(grpcTarget(address), new TlsIdentity(certificate).channelCredentials(), true);
      await callAndClose(client, NodeIdentityService.withdraw, { nodeId }, { timeoutMs: CALL_TIMEOUT_MS });
      return failure;
    } catch (error) {
      const { message } = error as Error;
      if (REMOVED_TEXT.test(message)) return failure;
      reasons.set(address, message);
    }
  }
  for (const [address, reason] of reasons) log(`${address} has not removed node ${nodeId}: ${reason}`, "warning");
  failure.message += `; the cluster still lists this node; on a manager, run "tsctl node rm --force ${nodeId}"`;
  return failure;
}
