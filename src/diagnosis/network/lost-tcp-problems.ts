/** Finds the nodes whose TCP is lost in tunnels that carry ICMP. This module is pure. */
import { PathKind } from "../../api/generated/tswarm/v1/link.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import { reportsOf } from "../health-reports.js";
import { networkedServices } from "../nodes/node-problems.js";
import type { Problem } from "../problem.js";
import { hostOf, nodeSubject, onHost } from "../wording.js";
import { checksumOffloadCommand, lostTcpRemedy } from "./lost-tcp-wording.js";

export function lostTcpProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const { nodes } = snapshot;
  return reportsOf(snapshot).flatMap(([node, { network }]): Problem | [] => {
    const losses = network?.tcpLosses.filter(({ peerId }) => nodes.has(peerId) && !isDown(nodes.get(peerId))) ?? [];
    if (!losses[0]) return [];
    const { linkName, kind } = losses[0];
    const isEncrypted = kind !== PathKind.PATH_VXLAN;
    const subject = nodeSubject(node);
    const dataPathPort = node.VXLANUDPPort || DEFAULT_DATA_PATH_PORT;
    const peers = nameList(losses.map(({ peerId }) => hostOf(snapshot, peerId)));
    const remedy = lostTcpRemedy({ node: subject.name, linkName, dataPathPort, isEncrypted });
    const offload = isEncrypted ? undefined : checksumOffloadCommand(linkName);
    const affected = networkedServices(snapshot, node);
    return {
      kind: "tunnel-tcp",
      key: `node/${node.id}/tunnel-tcp`,
      subject,
      affected,
      severity: affected.length > 0 ? "error" : "warning",
      summary: "its tunnels lose TCP",
      cause: `ICMP reaches ${peers}, but TCP gets no answer; ${remedy}`,
      command: offload ? onHost(node, offload) : "tsctl net check",
    };
  });
}
