/**
 * Keeps a WireGuard device in a namespace of its own. Whatever uses that namespace as its network, such as a VXLAN device, reaches
 * other nodes through the device or not at all.
 */
export type { ActualTunnel } from "./actual-state.js";
export { applyTunnel, reconcileTunnel, TunnelError, type TunnelRequest } from "./apply.js";
export { compareTunnel, type TunnelObject } from "./compare.js";
export { type KeyPair, keyPairOf, newKeyPair } from "./key-pair.js";
export { observeTunnel } from "./observe.js";
export { describeStep, planTunnel, type TunnelPart, type TunnelStep } from "./plan.js";
export type * from "./wanted.js";
export { DEVICE, tunnelMtu, tunnelNamespace, WIREGUARD_OVERHEAD_BYTES } from "./wanted.js";
