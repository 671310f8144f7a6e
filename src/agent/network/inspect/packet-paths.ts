/** Describes the paths of packets, one line for each service and direction, from the wanted state. */

import { EndpointKind, type ObserveRequest } from "../../../api/generated/tswarm/v1/link.js";
import { addressesPrefix } from "../../../model/ports/host-address.js";
import { portRanges, publishedText, targetText } from "../../../model/ports/port-ranges.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import { type Endpoint, isPreferred } from "../../cluster-view.js";
import type { DataPlane } from "../data-plane/data-plane.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import type { Detour } from "../direct/direct-plan.js";
import { serviceKey } from "../rows/row-table.js";
import { key6Of } from "../wanted/virtual-services.js";

export const DETOURS: Readonly<Record<Detour, string>> = {
  "switched-off": "tswarmd runs with --no-direct-path",
  "short-timeout": "the host's nf_conntrack_tcp_timeout_established is short",
  "no-nftables": "the node does not use nf_tables",
  ipvs: "the load balancer is IPVS",
  "source-nat": "some nodes still run Docker Swarm, or the cluster has too many nodes",
  "host-rules": "a rule of the host's firewall names the ingress sandbox's address",
  "no-gateway": "the task has no link to the gateway bridge",
  lan: "the task is on a macvlan or ipvlan network",
  administered: "the task administers its network",
  "port-clash": "a port in host mode has the published port as its target",
  "other-ports": "the task does not have all of the service's ports yet",
};

export function packetPaths(plane: DataPlane, request: ObserveRequest, options: DataPlaneOptions): string[] {
  const paths: string[] = [];
  for (const row of plane.wanted.rows.services.values()) {
    if (request.serviceId !== "" && row.serviceId !== request.serviceId) continue;
    if (request.networkId !== "" && row.networkId !== request.networkId) continue;
    const ports = rowPorts(row);
    const tasks = [...plane.wanted.rows.endpointsOfService(serviceKey(row)).values()].filter(
      ({ kind }) => kind === EndpointKind.ENDPOINT_TASK,
    );
    const preferred = tasks.filter((task) => row.prefersSameNode && isPreferred(task, options.nodeId));
    const choice = choices(tasks, "address", options.nodeId, preferred);
    const vni = plane.wanted.networks.get(row.networkId)?.vni;
    const choice6 = choices(tasks, "address6", options.nodeId, preferred);
    const families = plane.wanted.isNative(row) ? (["address", "address6"] as const) : (["address"] as const);
    for (const port of portRanges(ports)) {
      const protocol = port.protocol.toLowerCase();
      const published = `${addressesPrefix(port.addresses) || ":"}${publishedText(port)}/${protocol}`;
      for (const family of families) {
        const start = `${published}${family === "address" ? "" : " over IPv6"} → ${options.bridgeName}`;
        const id = family === "address" ? serviceKey(row) : key6Of(serviceKey(row));
        const { direct, detours } = (protocol === "tcp" && plane.wanted.direct.get(id)) || {};
        const ends = (some: readonly Endpoint[]) =>
          `${choices(some, family, options.nodeId, preferred)} → :${targetText(port)}`;
        const straight = tasks.filter((task) => direct?.has(task[family]));
        const others = tasks.filter((task) => !straight.includes(task));
        const why = [...new Set(detours?.values())].map((detour) => ` (not direct: ${DETOURS[detour]})`).join("");
        if (straight.length > 0) paths.push(`${start} → direct → ${row.name} → ${ends(straight)}`);
        if (straight.length > 0 && others.length === 0) continue;
        paths.push(`${start} → ingress sandbox → ${row.name} → VXLAN ${vni ?? "?"} → ${ends(others)}${why}`);
      }
    }
    if (row.virtualAddress !== "" && ports.length === 0) {
      paths.push(`${row.name} → ${row.virtualAddress} → in the caller's sandbox → VXLAN ${vni ?? "?"} → ${choice}`);
    }
    if (plane.isBalanced6(row)) {
      paths.push(`${row.name} → ${row.virtualAddress6} → in the caller's sandbox → VXLAN ${vni ?? "?"} → ${choice6}`);
    }
  }
  return paths;
}

/** Lists the tasks at which a connection may end, for one address family. */
function choices(
  tasks: readonly Endpoint[],
  family: "address" | "address6",
  nodeId: string,
  preferred: readonly Endpoint[],
): string {
  const backends = tasks
    .filter((task) => task[family] !== "")
    .map((task) => {
      const spare = preferred.length > 0 && !preferred.includes(task) ? " (not preferred)" : "";
      return `${task.taskName} ${task[family]} ${task.nodeId === nodeId ? "here" : `by ${task.tunnelAddress}`}${spare}`;
    })
    .sort();
  return backends.length === 0 ? "refused: no task is ready" : backends.join(" | ");
}
