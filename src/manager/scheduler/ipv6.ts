/** Determines whether a task needs IPv6 on its networks, and whether a node supports it. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { IPV6_LABEL, isTswarmAgent } from "../../api/node-labels.js";

/** Whether one of the task's networks, other than ingress, has IPv6 enabled. */
export function needsIpv6({ networks }: Task): boolean {
  return networks.some(({ network }) => network?.spec?.ipv6Enabled && !network.spec.ingress);
}

/**
 * Whether the node supports IPv6. An agent that does not report it is too old for it. Nothing is known of other kinds of engines, so they are
 * accepted.
 */
export function carriesIpv6({ description }: Node): boolean {
  if (!isTswarmAgent(description)) return true;
  const support = description?.engine?.labels[IPV6_LABEL];
  return support !== undefined && support !== "none";
}
