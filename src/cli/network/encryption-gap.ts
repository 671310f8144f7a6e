/** Words the warning about nodes that cannot encrypt a network. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Encryption } from "../../model/encryption/network-encryption.js";
import { canEncrypt, encryptionAdvice } from "../../model/encryption/node-encryption.js";
import { nodeName } from "../../operations/objects.js";

/** The limit on nodes that a warning lists by name, which keeps the message short. */
const MAX_NAMED = 3;

/**
 * Says which nodes cannot encrypt a network, and what follows; undefined when all can.
 * @param network what the warning calls the network
 */
export function encryptionGap(
  encryption: Encryption,
  isIngress: boolean,
  nodes: readonly Node[],
  network = "this network",
): string | undefined {
  const known = nodes.filter(({ description }) => description);
  const unable = known.filter((node) => !canEncrypt(node, [encryption]));
  if (unable.length === 0) return undefined;
  const advice = encryptionAdvice(encryption, known);
  if (advice) {
    const effect = isIngress
      ? "the published ports of services cannot be reached"
      : `tasks that use ${network} stay pending`;
    return `${advice}; ${effect} until a node supports the encryption`;
  }
  const names = unable.slice(0, MAX_NAMED).map(nodeName).join(", ");
  const which = `${unable.length} of ${known.length} nodes (${names}${unable.length > MAX_NAMED ? " …" : ""})`;
  const effect = isIngress
    ? "this network carries the traffic of published ports, so those ports do not answer on such a node"
    : `tasks that use ${network} run only on the other nodes`;
  return `${which} cannot encrypt ${network}; ${effect}; to see what a node lacks, log in to that node and run "tsctl doctor"`;
}
