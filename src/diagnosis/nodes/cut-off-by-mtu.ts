/** Explains a node that is down because large packets, and so TLS handshakes, vanish on the way to it. It is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { BlackHole } from "../../api/generated/tswarm/v1/network_report.js";
import { MIN_PATH_MTU } from "../../model/network/mtu-settings.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import { LINK_NAME } from "../network/lost-tcp-wording.js";
import type { Problem } from "../problem.js";
import { hostOf, onHost } from "../wording.js";

/** @returns what replaces the usual cause and command of a node that is down; nothing if no manager has found such a hole */
export function cutOffCause(snapshot: ClusterSnapshot, { id }: Node): Partial<Problem> {
  for (const [node, { network }] of reportsOf(snapshot)) {
    const hole = network?.blackHoles.find(({ peerId, networkId }) => peerId === id && networkId === "");
    if (!hole || !node.managerStatus) continue;
    const cause = `its agent runs, but packets above ${hole.pathMtu} bytes are lost between the node and the manager ${hostOf(snapshot, node.id)}; repair the path, or lower the MTU of either host's interface`;
    return { cause, command: lowerMtuCommand(node, hole) ?? onHost(node, "ip link") };
  }
  return {};
}

/** @returns undefined where the host would lose IPv6, or has reported no usable name */
export function lowerMtuCommand(node: Node, { linkName, pathMtu }: BlackHole): string | undefined {
  if (pathMtu < MIN_PATH_MTU || !LINK_NAME.test(linkName)) return undefined;
  return onHost(node, `ip link set dev ${linkName} mtu ${pathMtu}`);
}
