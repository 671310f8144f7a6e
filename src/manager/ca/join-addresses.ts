/** Says where the cluster has its tunnels, and over which addresses a further node may join. */
import type { JoinClusterResponse } from "../../api/generated/tswarm/v1/identity.js";
import { encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import { encryptionOf } from "../../model/encryption/network-encryption.js";
import { clearTextRefusal, needsPrivateAddresses } from "../../model/encryption/public-traffic.js";
import { dataPathAddress, isTswarmAgent } from "../../model/labels/node-labels.js";
import { isDown } from "../../model/nodes/node-state.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import { addressOf } from "../../security/peer-address.js";
import type { StoreReader } from "../../store/tables.js";
import { lastRestore } from "../state-restore.js";

type Tunnels = Pick<
  JoinClusterResponse,
  "tunnelAddresses" | "ingressEncryption" | "needsPrivateAddresses" | "hasIngressPeers"
>;

/** This many nodes show where a cluster's tunnels are. */
const MAX_TUNNEL_ADDRESSES = 15;

export function tunnelsOf(read: StoreReader): Tunnels {
  const nodes = read.all("node").filter((node) => !isDown(node) && dataPathAddress(node) !== "");
  const cluster = read.all("cluster")[0]?.spec;
  const networks = read.all("network");
  const ingress = encryptionDefaultOf(cluster) === "pending" ? undefined : networks.find(({ spec }) => spec?.ingress);
  const probed = nodes.filter(({ description }) => isTswarmAgent(description));
  return {
    tunnelAddresses: nodes.slice(0, MAX_TUNNEL_ADDRESSES).map(dataPathAddress).join(),
    ingressEncryption: ingress && (encryptionOf(ingress.spec?.driverConfig?.options) ?? "none"),
    // A recovery has to succeed on whatever hosts there are.
    needsPrivateAddresses: lastRestore(read) === undefined && needsPrivateAddresses(cluster, networks),
    hasIngressPeers:
      ingress && probed.some(({ attachments }) => attachments.some(({ network }) => network?.id === ingress.id)),
  };
}

/**
 * Checks a node of Docker's by the address that it calls from, at which its tunnels are by default. A node of tswarm
 * checks itself, because it chooses its address by {@link tunnelsOf}.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkDockerAddress(read: StoreReader, peer: string): void {
  const { needsPrivateAddresses: isRestricted, tunnelAddresses = "" } = tunnelsOf(read);
  const [address = ""] = addressOf(peer).split("/");
  const refusal = isRestricted && clearTextRefusal([address, ...tunnelAddresses.split(",")]);
  if (refusal) throw failedPrecondition(refusal);
}
