/** Finds the networks whose traffic crosses public addresses unencrypted, although nobody has asked for that. This module is pure. */
import { clearNetworks, needsEncryption } from "../../model/encryption/public-traffic.js";
import { dataPathAddress } from "../../model/labels/node-labels.js";
import { nameList } from "../../operations/name-list.js";
import { networkName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { CLUSTER, tsctl } from "../wording.js";

export function clearTrafficProblems({ nodes, networks, encryption }: ClusterSnapshot): readonly Problem[] {
  const addresses = [...nodes.values()].map(dataPathAddress).filter((address) => address !== "");
  if (!encryption || encryption.isDeclined || addresses.length < 2 || !needsEncryption(addresses)) return [];
  const names = clearNetworks(networks.values()).map(networkName).sort();
  if (names.length === 0) return [];
  return [
    {
      ...problemAbout("traffic-unencrypted", CLUSTER, "traffic-unencrypted"),
      severity: "warning",
      summary: `the traffic of ${nameList(names)} crosses public addresses unencrypted`,
      cause: `anybody on the way between two nodes can read and forge their packets; "tsctl doctor" on a manager says how to encrypt the networks; to accept unencrypted traffic, run "tsctl update --network-encryption none"`,
      command: tsctl("network ls"),
    },
  ];
}
