/** Builds the rows that a node publishes itself: one for each task and network, and one for its ingress sandbox. */
import { macFromAddress } from "../../../../overlay/mac-address.js";
import { EndpointKind, EndpointState } from "../../../api/generated/tswarm/v1/link.js";
import { withPorts } from "../../../model/ingress/http-targets.js";
import { bareAddress } from "../../../model/network/address.js";
import type { Endpoint } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";

export interface RowOwner {
  readonly nodeId: string;
  readonly tunnelAddress: string;
  /** The MTU of the path to the other nodes, in bytes. */
  readonly pathMtu: number;
  /** The node's public key for networks that WireGuard encrypts; absent where the kernel has no WireGuard. */
  readonly wireguardKey?: Buffer;
}

/** The node that owns a row, with the network key that it currently announces. */
export interface RowAnnouncer extends RowOwner {
  /** The Lamport time of the newest key of encrypted networks with which the node receives; 0 without any. */
  readonly networkKey: number;
}

const NO_KEY = Buffer.alloc(0);

export function endpointId(ownerId: string, networkId: string): string {
  return `${ownerId}/${networkId}`;
}

export function taskEndpoints(
  task: LocalTask,
  state: EndpointState,
  revision: number,
  owner: RowAnnouncer,
): readonly Endpoint[] {
  const http = task.http && withPorts(task.http, (port) => !task.silentRoutes?.includes(port));
  return task.attachments.map((attachment) => {
    const address = bareAddress(attachment.addressPrefix);
    const taskId = attachment.taskId ?? task.id;
    const isRouted = task.http?.networkId === attachment.networkId;
    return {
      id: endpointId(taskId, attachment.networkId),
      kind: EndpointKind.ENDPOINT_TASK,
      nodeId: owner.nodeId,
      networkId: attachment.networkId,
      taskId,
      taskName: task.name,
      slot: task.slot,
      serviceId: task.serviceId,
      address,
      mac: macFromAddress(address),
      tunnelAddress: owner.tunnelAddress,
      taskAliases: [...new Set([task.hostname, ...(attachment.aliases ?? [])])],
      state,
      revision,
      address6: bareAddress(attachment.addressPrefix6 ?? ""),
      pathMtu: owner.pathMtu,
      networkKey: owner.networkKey,
      wireguardKey: owner.wireguardKey ?? NO_KEY,
      ...(task.listening && { listening: task.listening }),
      ...(http && isRouted && { http }),
      ...(task.checks && isRouted && { checks: { results: task.checks } }),
    };
  });
}

export function ingressEndpoint(
  ingress: { readonly networkId: string; readonly addressPrefix: string },
  revision: number,
  owner: RowAnnouncer,
): Endpoint {
  const address = bareAddress(ingress.addressPrefix);
  return {
    id: endpointId(owner.nodeId, ingress.networkId),
    kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY,
    nodeId: owner.nodeId,
    networkId: ingress.networkId,
    taskId: "",
    taskName: "",
    slot: 0,
    serviceId: "",
    address,
    mac: macFromAddress(address),
    tunnelAddress: owner.tunnelAddress,
    taskAliases: [],
    state: EndpointState.ENDPOINT_CONNECTED,
    revision,
    // Each node that needs it derives it from the IPv4 address.
    address6: "",
    pathMtu: owner.pathMtu,
    networkKey: owner.networkKey,
    wireguardKey: owner.wireguardKey ?? NO_KEY,
  };
}
