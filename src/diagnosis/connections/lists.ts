/** Says when a service's list of clients or of destinations is what refuses a connection. This module is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";
import { outerAddress } from "../../model/labels/node-labels.js";
import { scopeOf } from "../../model/network/address.js";
import {
  ALLOW_FROM_LABEL,
  ALLOW_TO_LABEL,
  type AllowLabel,
  type AllowList,
  allowListOf,
  allowsClient,
  allowsDestination,
  type ClusterEdge,
  clientsOf,
  grantsOf,
  readAllowList,
  scopeText,
  type TransportPort,
} from "../../model/network/allow-lists.js";
import { unpublishedScopes } from "../../model/network/list-ports.js";
import { addressesOf } from "../../model/network/node-addresses.js";
import { ownerName } from "../../model/sidecars.js";
import { readWorkload } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { tsctl } from "../wording.js";
import { endText } from "./calls.js";
import { peerFinder } from "./peers.js";

export interface ListRefusal {
  readonly found: string;
  readonly remedy: string;
}

const PROXY_TCP_PORTS = PROXY_PORTS.map((port): TransportPort => ({ protocol: "tcp", port }));
const DNS: TransportPort = { protocol: "udp", port: 53 };

/** Whether a port is closed to the clients that its service does not list. */
export function hasClientList(service: Service, port: TransportPort): boolean {
  return clientsOf(listOf(ALLOW_FROM_LABEL, service), port) !== undefined;
}

export function clientRefusal(service: Service, port: TransportPort, client: string): ListRefusal | undefined {
  const list = listOf(ALLOW_FROM_LABEL, service);
  if (allowsClient(list, port, client)) return undefined;
  return refusal(
    ALLOW_FROM_LABEL,
    service,
    `${client} on port ${port.port}`,
    endText(client, port.port, port.protocol),
  );
}

/** Returns the addresses with which a node and its tasks may call another node: the usual one first. */
export function callingAddresses(node: Node, isIpv6: boolean): readonly string[] {
  const all = [outerAddress(node), ...addressesOf(node)];
  return all.filter((address) => address.includes(":") === isIpv6 && scopeOf(address) === "global");
}

/**
 * @param address one outside of the caller's networks
 * @param port undefined for a protocol without ports
 */
export function destinationRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  address: string,
  port: TransportPort | undefined,
): ListRefusal | undefined {
  const owner = ownerOf(snapshot, caller);
  const list = listOf(ALLOW_TO_LABEL, owner);
  if (!list || allowsDestination(grantsOf(list, edgeOf(snapshot)), address, port)) return undefined;
  const entry = port ? endText(address, port.port, port.protocol) : address;
  return refusal(ALLOW_TO_LABEL, owner!, entry, entry);
}

/** Explains why a service resolves no outside name. */
export function nameRefusal(snapshot: ClusterSnapshot, caller: Service | undefined): ListRefusal | undefined {
  const owner = ownerOf(snapshot, caller);
  if (listOf(ALLOW_TO_LABEL, owner)?.entries.every(({ addresses }) => addresses === "none")) {
    return refusal(ALLOW_TO_LABEL, owner!, "outside names", "DESTINATION");
  }
  const { nameservers } = readWorkload(owner?.spec?.task).settings.dns;
  const refusals = nameservers.map((server) => serverRefusal(snapshot, caller, server));
  return refusals.includes(undefined) ? undefined : refusals[0];
}

/** The list has no say about a name server on one of the cluster's networks, or in the task itself. */
export function serverRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  server: string,
): ListRefusal | undefined {
  const isOutside = ["outside", "node"].includes(peerFinder(snapshot)(server, "").kind);
  return isOutside ? destinationRefusal(snapshot, caller, server, DNS) : undefined;
}

function refusal(label: AllowLabel, service: Service, what: string, entry: string): ListRefusal {
  const { entries, problem } = listOf(label, service)!;
  const name = serviceName(service);
  if (problem)
    return { found: `the list of ${name} allows nothing: ${problem}`, remedy: `correct that label of ${name}` };
  return {
    found: `the list ${label} of ${name} (${nameList(entries.map(({ text }) => text))}) does not allow ${what}`,
    remedy: `to allow it: ${tsctl(`service update --${label.replace("tswarm.", "")}-add`, entry, name)}`,
  };
}

/** A sidecar has the list of its owner. */
function ownerOf({ services }: ClusterSnapshot, service: Service | undefined): Service | undefined {
  const name = ownerName(service?.spec?.task);
  return name === undefined ? service : [...services.values()].find((one) => serviceName(one) === name);
}

function listOf(label: AllowLabel, service: Service | undefined): AllowList | undefined {
  const [wrong] = label === ALLOW_FROM_LABEL ? unpublishedScopes(service?.spec) : [];
  if (!wrong) return allowListOf(label, service?.spec?.annotations?.labels);
  return { ...readAllowList(label, "none"), problem: `label ${label}: port ${scopeText(wrong)} is not published` };
}

/** A proxy whose state is unknown counts as on, so that no list is blamed without evidence. */
function edgeOf({ nodes, ingress }: ClusterSnapshot): ClusterEdge {
  const isOff = ingress !== undefined && !ingress.settings?.isEnabled;
  return { nodeAddresses: [...nodes.values()].flatMap(addressesOf), proxyPorts: isOff ? [] : PROXY_TCP_PORTS };
}
