import type { NetworkAttachment, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";

/** Returns a node's attachment to the ingress network, if the cluster has such a network and has given the node an address on it. */
export function ingressAttachment({ attachments }: Node): NetworkAttachment | undefined {
  return attachments.find(({ network }) => network?.spec?.ingress);
}
