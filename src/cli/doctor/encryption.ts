/** Warns of unencrypted networks in a cluster whose nodes have public addresses. They work, so nothing here is a failure. */
import type { Network, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import { encryptionOf } from "../../model/encryption/network-encryption.js";
import { canEncrypt } from "../../model/encryption/node-encryption.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { dataPathAddress } from "../../model/labels/node-labels.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { isPublicAddress } from "../../model/network/public-address.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { currentCluster, listNetworks, listNodes, networkName, nodeName } from "../../operations/objects.js";
import type { Invocation } from "../invocation.js";

const { ok, unknown, warning } = about("encryption");

export async function checkEncryption(invocation: Invocation): Promise<readonly Finding[]> {
  try {
    const connection = await invocation.connect();
    const [cluster, nodes, networks] = await Promise.all([
      currentCluster(connection),
      listNodes(connection),
      listNetworks(connection),
    ]);
    return assessEncryption(cluster.spec, nodes, networks);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [unknown("no-answer", error.message)];
  }
}

/** This function is pure. */
export function assessEncryption(
  cluster: ClusterSpec | undefined,
  nodes: readonly Node[],
  networks: readonly Network[],
): readonly Finding[] {
  const setting = encryptionDefaultOf(cluster);
  if (setting === "pending")
    return [
      warning(
        "pending",
        "setup was interrupted before it decided whether new networks are encrypted by default",
        'run the same "tsctl setup" again',
      ),
    ];
  const exposed = nodes.filter((node) => isPublicAddress(dataPathAddress(node)));
  if (exposed.length === 0) return [];
  const where = say`the public address${exposed.length > 1 ? "es" : ""} of ${nameList(exposed.map(nodeName))}`;
  const risk = say`the packets between nodes can be read and forged, since they use ${where}`;
  const clear = networks.filter(
    (network) => nodeLocalDriver(network) === undefined && !encryptionOf(network.spec?.driverConfig?.options),
  );
  const others = clear.filter(({ spec }) => !spec?.ingress).map(networkName);
  const ingress = clear.find(({ spec }) => spec?.ingress);
  const findings: Finding[] = [];
  if (setting === "none") {
    const isOnIpv6 = exposed.some((node) => dataPathAddress(node).includes(":"));
    const kind = isOnIpv6 || nodes.every((node) => canEncrypt(node, ["wireguard"])) ? "wireguard" : "ipsec";
    const command = say`tsctl update --network-encryption ${kind}`;
    findings.push(warning("no-default", say`new networks are not encrypted; ${risk}`, { command }));
  }
  const then = setting === "none" ? "first turn on encryption for new networks, as above; then " : "";
  if (ingress) {
    const name = networkName(ingress);
    const found = say`the ingress network is not encrypted; that network carries the requests of published ports and of the HTTPS proxy; ${risk}`;
    const advice = say`${then}remove all published ports and routes; run "tsctl network rm ${name}" and "tsctl network create --ingress ${name}"; add the ports and routes again`;
    findings.push(warning("ingress", found, advice));
  }
  if (others.length > 0) {
    const [subject, them] = others.length > 1 ? ["networks are", "them"] : ["network is", "it"];
    const found = say`${others.length} ${subject} not encrypted (${nameList(others)}); ${risk}`;
    const advice = say`${then}remove ${them} and create ${them} again, without an option that turns encryption off`;
    findings.push(warning("networks", found, advice));
  }
  return findings.length > 0 ? findings : [ok("all", say`all networks are encrypted, new ones with ${setting}`)];
}
