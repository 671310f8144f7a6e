/** Derives the packet-filter rules of each sandbox from the node's tasks and rows. This module is pure. */

import type { PacketRules, RuleFamily } from "../../../../netns/packet-filter/rules.js";
import { EndpointKind } from "../../../api/generated/tswarm/v1/link.js";
import { portNumbers } from "../../../model/ingress/http-targets.js";
import { bareAddress } from "../../../model/network/address.js";
import { portClients } from "../../../model/network/task-allow-lists.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import { sandboxDestinationRules } from "../allow-lists/destination-rules.js";
import { callerOf, type ListedTask } from "../allow-lists/host-lists.js";
import type { LocalTask } from "../local-task.js";
import { type RowTable, serviceKey } from "../rows/row-table.js";
import { ingressRules } from "../rules/ingress-rules.js";
import { ingressGateways, keepsClientAddress } from "../rules/mesh-return.js";
import { pairedRules } from "../rules/paired-rules.js";
import { type LanSource, sandboxRules } from "../rules/sandbox-rules.js";
import { meshSegmentRules } from "../rules/segment-size.js";
import {
  hasExternalAccess,
  hasGatewayIpv6,
  ingressAttachment,
  interfaceNames,
  interfaceNamesOf,
  marksSockets,
  type NodeNetworkState,
  overlayLinkMtu,
  takesDirect,
} from "./node-wanted.js";
import { transportProtocol } from "./virtual-services.js";

export interface SandboxRuleInput {
  readonly state: NodeNetworkState;
  readonly rows: RowTable;
  readonly gatewaySubnet: string;
}

type MeshState = Pick<
  NodeNetworkState,
  "nodeId" | "underlayMtu" | "tunnelAddress" | "networks" | "ingress" | "hasMeshIpv6"
>;

/** @param listed the task, if its allow lists need rules on this node */
export function taskSandboxRules(
  task: LocalTask,
  { state, rows, gatewaySubnet }: SandboxRuleInput,
  listed: ListedTask | undefined,
  lanSources: readonly LanSource[] | undefined,
): PacketRules {
  const gatewayPrefix = hasExternalAccess(task, state.networks) ? state.gatewayAddresses.get(task.id) : undefined;
  const names = interfaceNamesOf(task, gatewayPrefix !== undefined);
  const ingress = ingressAttachment(task, state.networks);
  const hasIpv6 = hasGatewayIpv6(task, state);
  const clientsOfPort = portClients(task.allowFrom);
  // Allow lists need nf_tables, as direct paths do.
  const isClosed = task.isConfined || task.answersOnly || (task.allowTo && !state.hasDirectPaths);
  const row = ingress && rows.services.get(serviceKey({ ...task, networkId: ingress.facts.id }));
  const gateways = ingress ? ingressGateways(rows.endpointsOf(ingress.facts.id).values()) : [];
  const rules = sandboxRules({
    ...(row?.refused && { refused: { taskId: task.id, gateways: row.refused.gateways } }),
    ...(ingress && {
      ingress: {
        interfaceName: names.overlays[0]!,
        address: bareAddress(ingress.attachment.addressPrefix),
        subnet: ingress.facts.subnet,
      },
    }),
    ...(gatewayPrefix === undefined
      ? {}
      : {
          gateway: {
            interfaceName: names.gateway!,
            address: bareAddress(gatewayPrefix),
            subnet: gatewaySubnet,
            ...(state.hostReach && hasIpv6 && { reach: state.hostReach }),
            ...(isClosed && { closedFamilies: hasIpv6 ? ["ip", "ip6"] : ["ip"] }),
          },
        }),
    ingressPorts: task.ingressPorts,
    hostPorts: task.hostPorts,
    hasNativePorts: task.hasNativePorts,
    hasClientList: ({ protocol, publishedPort: port }) => clientsOfPort({ protocol, port }) !== undefined,
    lanSources,
    marksSockets: marksSockets(task),
    ...(state.ingress && takesDirect(task, state) && { directFrom: bareAddress(state.ingress.addressPrefix) }),
    ...(task.http && { httpPort: task.http.port, otherHttpPorts: portNumbers(task.http).slice(1) }),
    gateways,
    // The rows of Docker's nodes do not tell an ingress sandbox from a task.
    marksAllGateways:
      gateways.some(({ nodeId }) => nodeId === state.nodeId) && meshKeepsClientAddress(rows, state.ingress),
  });
  const caller = listed && callerOf(listed);
  return caller ? [...rules, ...sandboxDestinationRules(caller, names.gateway!, ingress && names.overlays[0])] : rules;
}

export function ingressSandboxRules({ state, rows, gatewaySubnet }: SandboxRuleInput): PacketRules {
  if (!state.ingress) return [];
  const names = interfaceNames(1, true);
  const rules = ingressRules({
    overlayInterface: names.overlays[0]!,
    overlayAddress: bareAddress(state.ingress.addressPrefix),
    gatewayInterface: names.gateway!,
    gatewaySubnet,
    keepClientAddress: meshKeepsClientAddress(rows, state.ingress),
    restrictedPorts: [...rows.servicesOf(state.ingress.networkId).values()]
      .flatMap((row) => rowPorts({ ...row, ports: [] }))
      .map(({ protocol, publishedPort }) => ({ protocol: transportProtocol(protocol), port: publishedPort })),
  });
  const mtu = meshMtu(state, rows);
  const clamp = (family: RuleFamily) => (mtu === undefined ? [] : meshSegmentRules(mtu, family));
  return [...clamp("ip"), ...rules, ...(state.hasMeshIpv6 ? [...clamp("ip6"), ...pairedRules(rules)] : [])];
}

/** Returns a text that changes whenever the rules of the mesh's sandboxes do. */
export function meshGatewaysText(state: MeshState, rows: RowTable): string {
  if (!state.ingress) return "";
  let text = `${meshMtu(state, rows)} ${meshKeepsClientAddress(rows, state.ingress)};`;
  for (const endpoint of rows.endpointsOf(state.ingress.networkId).values()) {
    if (endpoint.kind === EndpointKind.ENDPOINT_INGRESS_GATEWAY) text += `${endpoint.address} ${endpoint.mac};`;
  }
  return text;
}

export function meshKeepsClientAddress(rows: RowTable, ingress: NodeNetworkState["ingress"]): boolean {
  const endpoints = [...rows.endpointsOf(ingress?.networkId ?? "").values()];
  // Docker's tasks answer a client's own address through their default route, past the ingress sandbox.
  return !endpoints.some(({ isDocker }) => isDocker) && keepsClientAddress(ingressGateways(endpoints));
}

function meshMtu(state: MeshState, rows: RowTable): number | undefined {
  const facts = state.ingress && state.networks.get(state.ingress.networkId);
  return facts && overlayLinkMtu(facts, state, rows, state.hasMeshIpv6 === true);
}
