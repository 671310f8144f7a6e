/** Finds the published ports whose clients reach a task with an internal address, which it may trust. It is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { scopeOf } from "../../model/network/address.js";
import { RETURN_NODES_MAX } from "../../model/network/mesh-limits.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { portRanges, publishedText } from "../../model/ports/port-ranges.js";
import { reportedAddresses } from "../../model/ports/publish-nodes.js";
import { nameList } from "../../operations/name-list.js";
import { byName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findingOf, type SourceFinding } from "../explain/explanation.js";
import { wantedTasksOf } from "../facts.js";
import { hostOf, readable } from "../wording.js";

export function clientAddressFindings(snapshot: ClusterSnapshot, service: Service): readonly SourceFinding[] {
  const portsIn = (mode: PublishMode) =>
    portRanges(service.endpoint?.ports ?? []).flatMap((port) =>
      port.publishMode === mode ? publishedText(port) || `*:${port.targetPort}` : [],
    );
  const mesh = portsIn(PublishMode.INGRESS);
  const own = portsIn(PublishMode.HOST);
  if (mesh.length + own.length === 0) return [];
  const nodes = [...snapshot.nodes.values()];
  const tasks = wantedTasksOf(snapshot, service.id);
  const hosts = [...new Set(tasks.flatMap(({ nodeId }) => snapshot.nodes.get(nodeId) ?? []))];
  const names = (some: readonly Node[]) => nameList(some.map(({ id }) => hostOf(snapshot, id)).sort(byName));
  const finding = (clients: string, ports: readonly string[], reason: string): readonly SourceFinding[] => {
    const unique = [...new Set(ports)];
    const text = `${clients} of ${unique.length === 1 ? "port" : "ports"} ${nameList(unique)} appear to its tasks with an internal address instead of their own, ${reason}`;
    return unique.length === 0 ? [] : [findingOf("data plane", "client-address", readable(snapshot, text), true)];
  };

  const docker = nodes.filter(({ description }) => isDockerNode(description));
  const natReason =
    docker.length > 0
      ? `while the cluster has nodes of Docker: ${names(docker)}`
      : nodes.length > RETURN_NODES_MAX && `in a cluster of more than ${RETURN_NODES_MAX} nodes`;
  const isOnBridge = tasks.some((task) => networkOfNode(task) === "bridge");
  const engines = hosts.filter((node) => isDockerNode(node.description) || (isOnBridge && hasIpv6(node)));
  return [
    ...(natReason ? finding("all clients", mesh, `since the routing mesh needs source NAT ${natReason}`) : []),
    ...(engines.length > 0
      ? finding("IPv6 clients", own, `where Docker's own proxy accepts them: ${names(engines)}`)
      : []),
  ];
}

function hasIpv6(node: Node): boolean {
  return (
    reportedAddresses(node)?.some(({ address }) => address.includes(":") && scopeOf(address) === "global") ?? false
  );
}
