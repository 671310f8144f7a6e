/** Chooses the encryption of a new cluster, whichever client creates it. */
import { encryptionSupport } from "../../agent/network/encryption/encryption-support.js";
import { DEFAULT_ENCRYPTION_LABEL, ENCRYPTS_PUBLIC_LABEL } from "../../model/encryption/default-encryption.js";
import { ENCRYPTION_NAMES } from "../../model/encryption/node-encryption.js";
import { needsEncryption, PREFERRED_ENCRYPTIONS } from "../../model/encryption/public-traffic.js";
import { encryptedPackets } from "../../model/network/data-path.js";
import type { HostAddresses } from "../addresses/host-addresses.js";

export interface InitialEncryption {
  /** The labels to add to the cluster. */
  readonly labels: Readonly<Record<string, string>>;
  readonly note?: string;
}

export interface FirstNode extends Pick<HostAddresses, "natCandidate"> {
  readonly underlay: Pick<HostAddresses["underlay"], "address" | "boundAddress">;
  readonly dataPathPort: number;
}

/**
 * Encrypts a cluster whose first node has a public address. A node that may be behind NAT counts with its router's address,
 * because its tunnels can move there later.
 * @param asked the labels that the client has given to the cluster
 */
export function initialEncryption(
  asked: Readonly<Record<string, string>>,
  { underlay, natCandidate, dataPathPort }: FirstNode,
  supportOf: typeof encryptionSupport = encryptionSupport,
): InitialEncryption {
  const labels = { [ENCRYPTS_PUBLIC_LABEL]: "true" };
  const address = natCandidate ?? underlay.address;
  if (asked[DEFAULT_ENCRYPTION_LABEL] !== undefined || !needsEncryption([address])) return { labels };

  const isBehindNat = (natCandidate ?? underlay.boundAddress) !== undefined;
  const { encryption } = supportOf(address, isBehindNat);
  const kind = PREFERRED_ENCRYPTIONS.find((one) => encryption.includes(one));
  if (!kind) {
    const note = `networks are not encrypted, because this host supports neither WireGuard nor IPsec; no node can join over the public address ${address}; to see what the host lacks, run "tsctl doctor"; to accept unencrypted traffic, run "tsctl update --network-encryption none"`;
    return { labels, note };
  }
  return {
    labels: { ...labels, [DEFAULT_ENCRYPTION_LABEL]: kind },
    note: `networks are encrypted with ${ENCRYPTION_NAMES[kind]}, because ${address} is a public address; the firewalls between the nodes must allow ${encryptedPackets(kind, dataPathPort)}`,
  };
}
