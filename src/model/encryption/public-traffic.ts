/** The rule that a new cluster sends no clear text over public addresses, unless it has chosen to. The module is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { nodeLocalDriver } from "../network/node-local-networks.js";
import { isPublicAddress } from "../network/public-address.js";
import { DEFAULT_ENCRYPTION_LABEL, ENCRYPTS_PUBLIC_LABEL, encryptionDefaultOf } from "./default-encryption.js";
import { type Encryption, encryptionOf, leavesEncryptionOpen } from "./network-encryption.js";

/** The kinds in the order for a cluster whose further hosts are not known. More firewalls pass UDP than ESP. */
export const PREFERRED_ENCRYPTIONS: readonly Encryption[] = ["wireguard", "ipsec"];

/** Whether tunnels between these addresses have to be encrypted. */
export function needsEncryption(tunnelAddresses: readonly string[]): boolean {
  return tunnelAddresses.some(isPublicAddress);
}

/** Whether the cluster was told not to encrypt. Without the label, it does not encrypt either. */
export function declinesEncryption(cluster: ClusterSpec | undefined): boolean {
  return cluster?.annotations?.labels[DEFAULT_ENCRYPTION_LABEL] === "none";
}

/** Returns the overlay networks that are not encrypted, although their options do not decline that. */
export function clearNetworks(networks: Iterable<Network>): readonly Network[] {
  return [...networks].filter((network) => {
    const options = network.spec?.driverConfig?.options;
    return nodeLocalDriver(network) === undefined && !encryptionOf(options) && leavesEncryptionOpen(options);
  });
}

/** Whether the cluster admits a node only if all tunnels are between private addresses. */
export function needsPrivateAddresses(cluster: ClusterSpec | undefined, networks: readonly Network[]): boolean {
  if (cluster?.annotations?.labels[ENCRYPTS_PUBLIC_LABEL] === undefined || declinesEncryption(cluster)) return false;
  return encryptionDefaultOf(cluster) === "none" || clearNetworks(networks).length > 0;
}

/** Words why a node may not join a cluster that {@link needsPrivateAddresses}; undefined when it may. */
export function clearTextRefusal(tunnelAddresses: readonly string[]): string | undefined {
  const exposed = tunnelAddresses.find((address) => needsEncryption([address]));
  if (exposed === undefined) return undefined;
  return (
    `this host cannot join, because traffic between the nodes would cross the public address ${exposed} unencrypted; ` +
    "if all nodes have addresses in a private network or a VPN, give those as --data-path-addr; " +
    'to encrypt the cluster, run "tsctl update --network-encryption wireguard" on a manager, and create the networks that it names again; ' +
    'to accept unencrypted traffic, run "tsctl update --network-encryption none" on a manager'
  );
}

/** Keeps the setting, and the mark of a new cluster, through an update by a client that sends only its own labels. */
export function withKeptEncryption(spec: ClusterSpec, before: ClusterSpec | undefined): ClusterSpec {
  const { annotations } = spec;
  if (!annotations) return spec;
  const { [DEFAULT_ENCRYPTION_LABEL]: setting, [ENCRYPTS_PUBLIC_LABEL]: mark } = before?.annotations?.labels ?? {};
  const labels = {
    ...(setting !== undefined && { [DEFAULT_ENCRYPTION_LABEL]: setting }),
    ...annotations.labels,
    ...(mark !== undefined && { [ENCRYPTS_PUBLIC_LABEL]: mark }),
  };
  return { ...spec, annotations: { ...annotations, labels } };
}
