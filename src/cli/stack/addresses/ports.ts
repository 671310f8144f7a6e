/** Lists the published ports of a service at the addresses that visitors use. This module is pure. */

import { isIP } from "node:net";
import type { Node, Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { scopeOf } from "../../../model/network/address.js";
import { ALLOW_FROM_LABEL, clientsOf, readAllowList } from "../../../model/network/allow-lists.js";
import { enforcedClients, transportPort } from "../../../model/network/list-ports.js";
import { asEnforced, hasDefaultAt } from "../../../model/network/private-ports.js";
import { innerAddress, isOnHost, seemsInLan, visitorAddress } from "../../../model/network/visitor-address.js";
import { bracketed } from "../../../model/ports/host-address.js";
import { type PortRange, portRanges, publishedText } from "../../../model/ports/port-ranges.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { openAddresses } from "../../../model/ports/publish-nodes.js";
import { nodeName, serviceName } from "../../../operations/objects.js";
import { type Address, canTry, type Sighting } from "./address.js";

type Range = PortRange<PortConfig>;

const CLOSED: Sighting = {
  verb: "is closed to outside clients",
  detail: `the label ${ALLOW_FROM_LABEL} allows no client`,
};

/** Every node has the ports of the routing mesh, so one node stands for all that have the address. */
export function portAddresses(service: Service, running: readonly Task[], nodes: readonly Node[]): readonly Address[] {
  const { addressesOf } = restrictionOf(service.spec);
  const enforced = asEnforced(service, running, nodes);
  const inMesh = service.endpoint?.ports.filter(({ publishMode }) => publishMode !== PublishMode.HOST) ?? [];
  return running.flatMap(({ nodeId, status }, at) => {
    const node = nodes.find(({ id }) => id === nodeId);
    if (!node) return [];
    const ranges = portRanges([...(at === 0 ? inMesh : []), ...(status?.portStatus?.ports ?? [])], addressesOf);
    return ranges.flatMap((range) => {
      const others = range.publishMode === PublishMode.HOST ? [] : nodes;
      const found = addressesOf(range)?.map((address) => onOneAddress(service, range, address, node, others)) ?? [
        onAllAddresses(service, range, [node, ...others.filter(takesVisitors)].find(visitorAddress) ?? node),
      ];
      if (hasDefaultAt(enforced, transportPort(range)))
        return found.map((address): Address => ({ ...address, isPrivate: true }));
      // A list does not apply to the node's own connection, so a trial would get an answer.
      if (!admitsNobody(service, range)) return found;
      return found.map(({ service, text }): Address => ({ service, text, obstacle: CLOSED }));
    });
  });
}

function takesVisitors(node: Node): boolean {
  return canTry(node) && node.status?.state === NodeState.READY && node.spec?.availability !== Availability.DRAIN;
}

function admitsNobody({ spec }: Service, range: Range): boolean {
  const text = enforcedClients(spec);
  if (text === undefined) return false;
  const list = readAllowList(ALLOW_FROM_LABEL, text);
  const { protocol, port } = transportPort(range);
  const ports = Array.from({ length: range.count }, (_, at) => ({ protocol, port: port + at }));
  return ports.every((one) => clientsOf(list, one)?.length === 0);
}

function onAllAddresses(service: Service, range: Range, node: Node): Address {
  const inner = innerAddress(node);
  const outer = visitorAddress(node);
  const shown = outer ?? (inner || nodeName(node));
  // A node tries only addresses of its own.
  const isTranslated = outer !== undefined && !isOnHost(node, outer);
  const isInDoubt = outer === undefined && scopeOf(inner) === "global" && !seemsInLan(node);
  return {
    service: serviceName(service),
    text: `${bracketed(shown)}:${portText(range)}`,
    trial: trialOf(service, range, node, isTranslated ? inner : (outer ?? inner)),
    triedOn: isTranslated ? nodeName(node) : undefined,
    privateNode: isInDoubt ? node : undefined,
  };
}

/** The user has chosen this address, so it is shown even if it is private. */
function onOneAddress(service: Service, range: Range, address: string, node: Node, others: readonly Node[]): Address {
  const openAt = (one: Node): string | undefined => openAddresses(one, [address])?.[0]?.address;
  const by = [node, ...others].find(openAt) ?? node;
  const namesHost = isIP(address) !== 0 && !/^(127\.|::1$)/.test(address);
  return {
    service: serviceName(service),
    text: `${bracketed(address)}:${portText(range)}${namesHost ? "" : ` on node ${nodeName(by)}`}`,
    trial: trialOf(service, range, by, openAt(by)),
  };
}

function portText(range: Range): string {
  return publishedText(range) + (range.protocol === Protocol.TCP ? "" : `/${Protocol[range.protocol].toLowerCase()}`);
}

function trialOf(service: Service, range: Range, by: Node, address: string | undefined): Address["trial"] {
  if (range.protocol !== Protocol.TCP || range.count > 1 || !address || !canTry(by)) return undefined;
  return { nodeId: by.id, serviceId: service.id, address, port: range.publishedPort };
}
