/**
 * Says when a service's list of destinations is what refuses a connection, and why. Only a task's node knows which
 * addresses the names of a list have opened, so the list is not blamed for those without evidence. This module is pure.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { RefusalHistory, RefusedConnections } from "../../api/generated/tswarm/v1/link.js";
import { timestampMs } from "../../api/time.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";
import { BOUND_ADDRESS_LABEL, dataPathAddress } from "../../model/labels/node-labels.js";
import { canonicalIp, isListed } from "../../model/network/address.js";
import { storedList } from "../../model/network/allow-list-labels.js";
import {
  ALLOW_TO_LABEL,
  type AllowEntry,
  type AllowList,
  allowsDestination,
  type ClusterEdge,
  coversPort,
  grantsOf,
  scopeText,
  type TransportPort,
} from "../../model/network/allow-lists.js";
import { engineHosts, HOST_GATEWAY } from "../../model/network/extra-hosts.js";
import { listedNames, mayOpen, patternsFor } from "../../model/network/listed-names.js";
import { isWildcard } from "../../model/network/name-patterns.js";
import { addressesOf } from "../../model/network/node-addresses.js";
import { hasEnded } from "../../model/task-states.js";
import { readWorkload } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { nodeName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { endText } from "./calls.js";
import { allowing, type ListRefusal, listOf, listOwner, refusal, sandboxOwner } from "./lists.js";
import { isListable, namesText, whyNamesOpenNothing } from "./outside-names.js";

/** A connection to an address outside of the caller's networks. */
export interface OutsideCall {
  readonly address: string;
  /** Undefined for a protocol without ports. */
  readonly port: TransportPort | undefined;
  /** The caller's node, and the addresses that this node has on the caller's links. */
  readonly nodeId?: string | undefined;
  readonly gateways?: readonly string[] | undefined;
  /** A name or wildcard for which the node has given the address, in lower case and without a final dot. */
  readonly name?: string | undefined;
  /** Whether the node has recorded that the list refused the connection. */
  readonly isRecorded?: boolean;
  /** A node forgets the addresses of names with the last task of a service, so a missing name then says nothing. */
  readonly hasTaskEnded?: boolean;
}

/** A call that the addresses of a list do not allow. */
interface Doubt extends OutsideCall {
  readonly snapshot: ClusterSnapshot;
  readonly owner: Service;
  readonly list: AllowList;
}

const PROXY_TCP_PORTS = PROXY_PORTS.map((port): TransportPort => ({ protocol: "tcp", port }));

export function destinationRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  call: OutsideCall,
): ListRefusal | undefined {
  const owner = listOwner(snapshot, caller);
  const list = listOf(ALLOW_TO_LABEL, owner);
  if (!owner || !list) return undefined;
  const grants = grantsOf(list, edgeOf(snapshot), hostAddresses(snapshot, call));
  if (allowsDestination(grants, call.address, call.port)) return undefined;
  const doubt: Doubt = { ...call, snapshot, owner, list };
  if (listedNames(list).length === 0) return unlisted(doubt);
  const isOfListedName = call.name !== undefined && patternsFor(list, call.name).length > 0;
  const ofSandbox = sandboxOwner(snapshot, caller)!;
  const obstacle = whyNamesOpenNothing(snapshot, ofSandbox);
  if (obstacle) {
    const found = `the names in ${ALLOW_TO_LABEL} allow no connection for ${serviceName(ofSandbox)}, because ${obstacle}`;
    return byAddress(doubt, `${found}; no other entry allows ${withPort(call.address, call.port)}`);
  }
  if (isOfListedName && opens(doubt, entriesFor(list, call.name!))) return undefined;
  // Any listed name may have had the same address.
  if (!call.isRecorded && opens(doubt, list.entries)) return undefined;
  if (isOfListedName) return whyNotOpened(doubt, call.name!);
  const extraHost = listedExtraHost(doubt);
  if (!extraHost) return unlisted(doubt);
  const found = `${extraHost} is in ${ALLOW_TO_LABEL}, but ${serviceName(owner)} has its address ${call.address} as an extra host; a listed name allows only the addresses that a DNS look-up returns`;
  return byAddress(doubt, found);
}

/**
 * Judges an entry of a node's history by today's list.
 * @returns undefined if the list has been changed since, and allows the call now or may do so
 */
export function recordedRefusal(
  snapshot: ClusterSnapshot,
  caller: Service,
  { peer: address, protocol, port: number, taskId, listedName: name, lastMs }: RefusedConnections,
  gateways?: readonly string[],
): ListRefusal | undefined {
  const port = protocol ? ({ protocol, port: number } as TransportPort) : undefined;
  const owner = listOwner(snapshot, caller);
  // A step that fails changes the status of its service, so its job tells better how old their list is.
  const ofSandbox = sandboxOwner(snapshot, caller);
  const dated = listText(ofSandbox) === listText(owner) ? ofSandbox : owner;
  const isRecorded = timestampMs(dated?.meta?.updatedAt) <= lastMs;
  const isOfGateway = ({ addresses, ports }: AllowEntry): boolean =>
    addresses === HOST_GATEWAY && coversPort(ports, port);
  // Without a running task, the address of the node's tswarm0 is not known.
  if (!isRecorded && !gateways && listOf(ALLOW_TO_LABEL, owner)?.entries.some(isOfGateway)) return undefined;
  const task = snapshot.tasks.get(taskId);
  const known = { nodeId: task?.nodeId, gateways, name, isRecorded, hasTaskEnded: !task || hasEnded(task) };
  return destinationRefusal(snapshot, caller, { address, port, ...known });
}

function listText(service: Service | undefined): string | undefined {
  const text = service?.spec?.annotations?.labels[ALLOW_TO_LABEL];
  return text && storedList(text);
}

/** Finds the entry of a history which shows that a service's list has just refused a connection. */
export function recordOf(
  histories: readonly RefusalHistory[],
  owner: Service | undefined,
  address: string,
  { protocol, port }: TransportPort,
  withinMs: number,
): RefusedConnections | undefined {
  const ofList = histories.flatMap(({ entries, nowMs = 0 }) =>
    entries.filter(
      (one) => one.serviceId === owner?.id && one.label === ALLOW_TO_LABEL && nowMs - one.lastMs <= withinMs,
    ),
  );
  return ofList.find((one) => one.peer === address && one.protocol === protocol && one.port === port);
}

function unlisted(doubt: Doubt): ListRefusal {
  const { owner, list, address, port, name, snapshot } = doubt;
  const end = withPort(address, port);
  const node = nodeAt(doubt);
  const hasNames = listedNames(list).length > 0;
  if (hasNames && name !== undefined && !node && isListable(name) && mayOpen(name, address)) {
    return refusal(ALLOW_TO_LABEL, owner, `${withPort(name, port)} (${address})`, withPort(name, port));
  }
  const plain = refusal(ALLOW_TO_LABEL, owner, end, addressEntry(doubt));
  if (plain.isMistake) return plain;
  const isHost = hostAddresses(snapshot, doubt).includes(address);
  if (node && !isHost && list.entries.some(({ addresses }) => addresses === HOST_GATEWAY)) {
    const meaning = `${HOST_GATEWAY} stands only for two addresses of the task's own node, those of its tunnels and of its bridge tswarm0`;
    return { ...plain, found: `${plain.found}; that address belongs to ${node}, but ${meaning}` };
  }
  if (hasNames && port?.port === 53 && isListed(address, readWorkload(owner.spec?.task).settings.dns.nameservers)) {
    const meaning = `that address is a name server of the service; listed names resolve anyway, so list the name server only if other names have to resolve too`;
    return { ...plain, found: `${plain.found}; ${meaning}` };
  }
  if (!hasNames || node || !doubt.isRecorded || doubt.hasTaskEnded) return plain;
  const reason = "no DNS look-up of a listed name has returned that address";
  return { ...plain, found: `${plain.found}; ${reason}` };
}

/** @param name a listed one, which has not opened the address at that port */
function whyNotOpened(doubt: Doubt, name: string): ListRefusal {
  const { owner, list, address, port } = doubt;
  const entries = entriesFor(list, name);
  const node = nodeAt(doubt);
  const start = `${listedNames(list).includes(name) ? name : namesText([name])} is in ${ALLOW_TO_LABEL} of ${serviceName(owner)}, but`;
  const byName = (found: string): ListRefusal =>
    isListable(name) || listedNames(list).includes(name)
      ? { found, ...allowing(ALLOW_TO_LABEL, owner, withPort(name, port)) }
      : byAddress(doubt, found);
  if (node && !isProxyPort(doubt)) {
    return byAddress(
      doubt,
      `${start} its address ${address} belongs to ${node}, where a listed name allows only the ports of the HTTPS proxy`,
    );
  }
  if (entries.some((entry) => mayOpen(entry.name!, address))) {
    const ports = nameList([...new Set(entries.map(({ ports }) => scopeText(ports)))]);
    const called = port ? `port ${port.port}/${port.protocol}` : "ping and other protocols without ports";
    if (!entries.some(({ ports }) => coversPort(ports, port)))
      return byName(`${start} only at port ${ports}, not for ${called}`);
  }
  // Any exact name stands for what one may open.
  if (!mayOpen(name.replace("*", "a"), address)) {
    return byAddress(doubt, `${start} a listed name never allows a link-local or reserved address such as ${address}`);
  }
  if (isWildcard(name)) {
    return byAddress(
      doubt,
      `${start} a wildcard never allows a private address such as ${address}; an exact name would allow it`,
    );
  }
  return byName(`${start} only by a wildcard, which never allows a private address such as ${address}`);
}

function byAddress(doubt: Doubt, found: string): ListRefusal {
  return { found, ...allowing(ALLOW_TO_LABEL, doubt.owner, addressEntry(doubt)) };
}

/** Returns the entry that allows a call without a name. That for the task's own node holds wherever the task runs. */
function addressEntry(doubt: Doubt): string {
  const { snapshot, address, port } = doubt;
  return withPort(hostAddresses(snapshot, doubt).includes(address) ? HOST_GATEWAY : address, port);
}

/** Whether one of some entries allows a call, once its name has had the address. */
function opens(doubt: Doubt, entries: readonly AllowEntry[]): boolean {
  const { address, port } = doubt;
  if (nodeAt(doubt) && !isProxyPort(doubt)) return false;
  return entries.some(({ name, ports }) => name !== undefined && coversPort(ports, port) && mayOpen(name, address));
}

function entriesFor(list: AllowList, name: string): readonly AllowEntry[] {
  const patterns = patternsFor(list, name);
  return list.entries.filter((entry) => entry.name !== undefined && patterns.includes(entry.name));
}

/** Returns a listed name for which the hosts file gives the address. */
function listedExtraHost(doubt: Doubt): string | undefined {
  const { snapshot, owner, list, address } = doubt;
  const isHost = hostAddresses(snapshot, doubt).includes(address);
  return engineHosts(readWorkload(owner.spec?.task).settings.hosts)
    .map((line) => [line.slice(0, line.indexOf(":")).toLowerCase(), line.slice(line.indexOf(":") + 1)] as const)
    .filter(([, given]) => (given === HOST_GATEWAY ? isHost : isListed(address, [given])))
    .find(([name]) => patternsFor(list, name).length > 0)?.[0];
}

/** Names the node that has the address. */
function nodeAt(doubt: Doubt): string | undefined {
  const { snapshot, address, nodeId } = doubt;
  if (hostAddresses(snapshot, doubt).includes(address)) return "the task's own node";
  const nodes = [snapshot.nodes.get(nodeId ?? "") ?? [], ...snapshot.nodes.values()].flat();
  const node = nodes.find((one) => addressesOf(one).includes(address));
  return node && `node ${nodeName(node)}`;
}

function isProxyPort({ snapshot, port }: Doubt): boolean {
  return edgeOf(snapshot).proxyPorts.some((one) => one.protocol === port?.protocol && one.port === port.port);
}

/** Returns what `host-gateway` stands for. */
function hostAddresses({ nodes }: ClusterSnapshot, { nodeId = "", gateways = [] }: OutsideCall): readonly string[] {
  const node = nodes.get(nodeId);
  const own = node ? [dataPathAddress(node), node.description?.engine?.labels[BOUND_ADDRESS_LABEL] ?? ""] : [];
  return [...own, ...gateways].map(canonicalIp).filter(Boolean);
}

function withPort(host: string, port: TransportPort | undefined): string {
  return port ? endText(host, port.port, port.protocol) : host;
}

/** A proxy whose state is unknown counts as on, so that no list is blamed without evidence. */
function edgeOf({ nodes, ingress }: ClusterSnapshot): ClusterEdge {
  const isOff = ingress !== undefined && !ingress.settings?.isEnabled;
  return { nodeAddresses: [...nodes.values()].flatMap(addressesOf), proxyPorts: isOff ? [] : PROXY_TCP_PORTS };
}
