/** Maps rows to the entries of NetworkDB's tables, and back. The module is pure. */

import { createHash } from "node:crypto";
import {
  EndpointRecord,
  type PortConfig,
  PortConfig_Protocol,
} from "../../../api/generated/docker/libnetwork/libnetwork.js";
import { TableEvent_Type } from "../../../api/generated/docker/libnetwork/networkdb.js";
import { PeerRecord } from "../../../api/generated/docker/libnetwork/overlay.js";
import {
  EndpointKind,
  Endpoint as EndpointRow,
  EndpointState,
  RowUpdate,
  type ServicePort,
  ServiceResolution,
  type ServiceRow,
} from "../../../api/generated/tswarm/v1/link.js";
import { bareAddress, withPrefixLength } from "../../../model/network/address.js";
import { isDockerMember } from "../../../model/network/gossip-member.js";
import type { Endpoint, TaskRow } from "../../cluster-view.js";
import type { NetworkFacts } from "../../network/network-facts.js";
import { isBackend } from "../../network/rows/row-table.js";
import type { TableChange } from "./messages.js";
import type { Entry } from "./own-entries.js";

export type TableNetwork = Pick<NetworkFacts, "id" | "subnet" | "ingress" | "encryption">;

const PEER_TABLE = "overlay_peer_table";
const ENDPOINT_TABLE = "endpoint_table";
/** It has one entry for each of our nodes: a RowUpdate with all its rows on the network. */
const ROW_TABLE = "tswarm_row_table";
const DOCKER_TABLES = [PEER_TABLE, ENDPOINT_TABLE];
const OWN_TABLES = [ROW_TABLE];
/** How Go prints an address that is absent. */
const NO_ADDRESS = "<nil>";
const PROTOCOLS = ["tcp", "udp", "sctp"];

/** Returns the tables that a member is sent, and in which its own entries count. */
export function tablesOf(memberName: string): readonly string[] {
  return isDockerMember(memberName) ? DOCKER_TABLES : OWN_TABLES;
}

/** Docker knows no WireGuard, and would send the packets of such a network in clear text. */
export function isOpenToDocker({ encryption }: TableNetwork): boolean {
  return encryption !== "wireguard";
}

/** Returns the entries for a node's rows on one network. */
export function entriesOf(nodeId: string, network: TableNetwork, rows: readonly TaskRow[]): Entry[] {
  const services = [
    ...new Map(rows.flatMap(({ service }) => (service ? [[service.serviceId, service]] : []))).values(),
  ];
  const all = { ...RowUpdate.create(), complete: true, services, endpoints: rows.map(({ endpoint }) => endpoint) };
  const value = Buffer.from(RowUpdate.encode(all).finish());
  const forDocker = isOpenToDocker(network) ? rows : [];
  return [
    ...forDocker.flatMap((row) => [peerEntry(row.endpoint, network.subnet), ...endpointEntry(row)]),
    { type: TableEvent_Type.CREATE, tableName: ROW_TABLE, key: nodeId, value },
  ];
}

/** Returns the rows that one member's entries on one network stand for. Malformed entries are left out. */
export function rowsOf(entries: readonly TableChange[]): readonly TaskRow[] {
  const names = new Map(entries.filter(({ tableName }) => tableName === ENDPOINT_TABLE).map((one) => [one.key, one]));
  return entries.flatMap((entry) => {
    try {
      if (entry.tableName === ROW_TABLE) return tswarmRows(entry);
      return entry.tableName === PEER_TABLE ? dockerRow(entry, names.get(entry.key)) : [];
    } catch {
      return [];
    }
  });
}

/** Docker before 29 mishandles an entry whose value changes, so the key depends on the value. It must not contain a slash. */
function keyOf(endpointId: string, value: Uint8Array): string {
  return createHash("sha256").update(endpointId).update(value).digest("hex");
}

function peerEntry({ id, address, mac, tunnelAddress }: Endpoint, subnet: string): Entry {
  const record = { endpointIp: withPrefixLength(address, subnet), endpointMac: mac, tunnelEndpointIp: tunnelAddress };
  const value = Buffer.from(PeerRecord.encode(record).finish());
  return { type: TableEvent_Type.CREATE, tableName: PEER_TABLE, key: keyOf(id, value), value };
}

function endpointEntry({ endpoint, service }: TaskRow): Entry[] {
  const isDraining = endpoint.state === EndpointState.ENDPOINT_DRAINING;
  // Docker can disable only a service's task.
  if (!isBackend(endpoint) || (!service && isDraining)) return [];
  // Docker never enables a task again, so one that may return is deleted instead.
  if (isDraining && endpoint.rotation?.isStopping === false) return [];
  const record = {
    name: endpoint.taskName,
    serviceName: service?.name ?? "",
    serviceId: service?.serviceId ?? "",
    virtualIp: service?.virtualAddress || NO_ADDRESS,
    endpointIp: endpoint.address,
    ingressPorts: (service?.ports ?? []).map((port) => ({ ...port, protocol: PROTOCOLS.indexOf(port.protocol) })),
    aliases: service?.aliases ?? [],
    taskAliases: endpoint.taskAliases,
  };
  const encode = (serviceDisabled: boolean) => EndpointRecord.encode({ ...record, serviceDisabled }).finish();
  // Docker before 29 reads service_disabled only in an update.
  const type = isDraining ? TableEvent_Type.UPDATE : TableEvent_Type.CREATE;
  const key = keyOf(endpoint.id, encode(false));
  return [{ type, tableName: ENDPOINT_TABLE, key, value: Buffer.from(encode(isDraining)) }];
}

function tswarmRows({ nodeName, networkId, value }: TableChange): TaskRow[] {
  const { endpoints, services } = RowUpdate.decode(value);
  const usable = services.filter((row) => row.networkId === networkId && row.ports.every(isPort));
  const byId = new Map(usable.map((row) => [row.serviceId, row]));
  return endpoints
    .filter((row) => row.nodeId === nodeName && row.networkId === networkId && !row.isDocker)
    .map((endpoint) => ({ endpoint, service: byId.get(endpoint.serviceId) }));
}

/** A name without a peer entry is no row, because no packet could reach it. */
function dockerRow(peer: TableChange, named: TableChange | undefined): TaskRow {
  const { nodeName, networkId, key } = peer;
  const { endpointIp, endpointMac, tunnelEndpointIp } = PeerRecord.decode(peer.value);
  const record = named && EndpointRecord.decode(named.value);
  const state = record?.serviceDisabled ? EndpointState.ENDPOINT_DRAINING : EndpointState.ENDPOINT_ACTIVE;
  const endpoint = EndpointRow.create({
    id: `${nodeName}.${key}/${networkId}`,
    kind: EndpointKind.ENDPOINT_TASK,
    nodeId: nodeName,
    networkId,
    // The container of a task is named SERVICE.SLOT.TASK.
    taskId: record?.serviceId ? record.name.split(".").at(-1) : "",
    taskName: record?.name,
    serviceId: record?.serviceId,
    address: bareAddress(endpointIp),
    mac: endpointMac,
    tunnelAddress: tunnelEndpointIp,
    taskAliases: record?.taskAliases,
    state: record ? state : EndpointState.ENDPOINT_CONNECTED,
    revision: Math.max(peer.lTime, named?.lTime ?? 0),
    isDocker: true,
  });
  return { endpoint, service: record?.serviceId ? serviceOf(record, networkId) : undefined };
}

function serviceOf(record: EndpointRecord, networkId: string): ServiceRow {
  const virtualAddress = record.virtualIp === NO_ADDRESS ? "" : record.virtualIp;
  return {
    serviceId: record.serviceId,
    networkId,
    name: record.serviceName,
    resolution: virtualAddress === "" ? ServiceResolution.SERVICE_DNSRR : ServiceResolution.SERVICE_VIP,
    virtualAddress,
    aliases: record.aliases,
    ports: record.ingressPorts.map(servicePort).filter(isPort),
    virtualAddress6: "",
  };
}

function servicePort(port: PortConfig): ServicePort {
  return { ...port, protocol: PortConfig_Protocol[port.protocol]?.toLowerCase() ?? "" };
}

function isPort({ protocol, publishedPort }: ServicePort): boolean {
  return PROTOCOLS.includes(protocol) && publishedPort > 0 && publishedPort <= 0xffff;
}
