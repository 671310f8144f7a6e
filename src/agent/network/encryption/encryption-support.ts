/** Finds out which kinds of encryption this node supports for its networks. */
import { espFeature, wireguardFeature, xfrmInterfaceFeature } from "../../../../native-bindings/features/index.js";
import type { Encryption } from "../../../model/encryption/network-encryption.js";
import { NO_IPSEC_THROUGH_NAT } from "../../../model/network/nat.js";
import type { DataPlaneFacts } from "../data-plane/data-plane-protocol.js";

/** The kernel features that each kind of encryption needs. */
const NEEDS = {
  ipsec: [espFeature, xfrmInterfaceFeature],
  wireguard: [wireguardFeature],
} as const;

const NEEDS_IPV4 = "the node's tunnels use IPv6, for which tswarm supports only WireGuard (encryption=wireguard)";

/**
 * Probes the kernel, in namespaces that are deleted when the probes end.
 * @param tunnelAddress the address at which other nodes reach this node's tunnels
 */
export function encryptionSupport(
  tunnelAddress: string | undefined,
  isBehindNat = false,
): Pick<DataPlaneFacts, "encryption" | "encryptionProblems"> {
  const encryption: Encryption[] = [];
  const encryptionProblems: Partial<Record<Encryption, string>> = {};
  for (const [kind, features] of Object.entries(NEEDS) as [Encryption, (typeof NEEDS)[Encryption]][]) {
    if (kind === "ipsec" && (isBehindNat || tunnelAddress?.includes(":"))) {
      encryptionProblems[kind] = `${kind}: ${isBehindNat ? NO_IPSEC_THROUGH_NAT : NEEDS_IPV4}`;
      continue;
    }
    const missing = features.map((feature) => feature.probe()).find(({ available }) => !available);
    if (missing) encryptionProblems[kind] = `${kind}: ${missing.reason}`;
    else encryption.push(kind);
  }
  return { encryption, encryptionProblems };
}
