/** Chooses the client that stands for all for whom a port is meant. The module is pure. */
import type { Node, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { callingAddresses, enforcedIn, listedClients } from "../../../diagnosis/connections/lists.js";
import { formatIp, scopeOf } from "../../../model/network/address.js";
import { hasAddress, type TransportPort } from "../../../model/network/allow-lists.js";
import { transportPort } from "../../../model/network/list-ports.js";
import { OUTSIDE } from "../../../model/network/outside.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { byName, nodeName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { runningTasks } from "../path/plan.js";
import type { Visit } from "./plan.js";

/** Returns a visit for each node, by their names; none for a port that the cluster has still to choose. */
export function visitsOfAnyClient(snapshot: ClusterSnapshot, stored: Service, wanted: PortConfig): readonly Visit[] {
  const service = enforcedIn(snapshot, stored);
  const isHostMode = wanted.publishMode === PublishMode.HOST;
  if (!isHostMode && wanted.publishedPort === 0) return [];
  const tasks = new Map(isHostMode ? runningTasks(snapshot, service).map((task) => [task.nodeId, task]) : []);
  const nodes = [...snapshot.nodes.values()].sort((a, b) => byName(nodeName(a), nodeName(b)));
  return nodes.map((node) => {
    const running = tasks.get(node.id);
    // A node chooses the number of a port in host mode that has none.
    const chosen = running?.status?.portStatus?.ports.find(
      ({ protocol, targetPort }) => protocol === wanted.protocol && targetPort === wanted.targetPort,
    );
    const config = wanted.publishedPort === 0 && chosen ? chosen : wanted;
    const port = transportPort(config);
    const client = clientOf(service, port, isIpv6Only(node, restrictionOf(service.spec).addressesOf(config)));
    const task = config.publishedPort > 0 ? running : undefined;
    return {
      question: { client, port, host: "", isAnyClient: true },
      entrance: { node, service, config, task, address: "" },
    };
  });
}

/** @param only the addresses and interfaces on which the port is published */
function isIpv6Only(node: Node, only: readonly string[] | undefined): boolean {
  if (only?.every((one) => one.includes(":"))) return true;
  return callingAddresses(node, false).length === 0 && callingAddresses(node, true).length > 0;
}

/** Returns an address of the internet if the list allows that or no outside client, and otherwise one from the list. */
function clientOf(service: Service, port: TransportPort, isIpv6: boolean): string {
  const stranger = isIpv6 ? OUTSIDE.ip6 : OUTSIDE.ip;
  const listed = listedClients(service, port);
  if (!listed || hasAddress(listed, stranger)) return stranger;
  const samples = listed.map(({ family, first, last }) => formatIp(family, (first + last) / 2n));
  const outside = samples.filter((address) => scopeOf(address) === "global");
  return outside.find((address) => address.includes(":") === isIpv6) ?? outside[0] ?? stranger;
}
