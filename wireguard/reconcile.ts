/** Observes, plans and applies. It is synchronous, and the calling thread must be in the host's namespace. */
import { applyTunnel } from "./apply.js";
import { observeTunnel } from "./observe.js";
import { planTunnel, type TunnelPart } from "./plan.js";
import type { TunnelWanted } from "./wanted.js";

/** The arguments of {@link reconcileTunnel}. */
export interface TunnelRequest {
  /** Id of the node. It begins with 8 letters or digits, which are part of the namespace's name. */
  readonly nodeId: string;
  /** The wanted device; absent when the node should have none. */
  readonly wanted?: TunnelWanted;
  readonly part: TunnelPart;
}

/**
 * Brings the node's WireGuard device to the wanted state: observes, plans and applies once.
 * @returns the number of steps that were carried out; 0 when the kernel was as wanted
 * @throws TunnelError for the first step that the kernel refused; NetlinkError, NamespaceError when its state cannot be read
 */
export function reconcileTunnel({ nodeId, wanted, part }: TunnelRequest): number {
  const steps = planTunnel(observeTunnel(nodeId), wanted, part);
  applyTunnel(steps, nodeId, wanted);
  return steps.length;
}
