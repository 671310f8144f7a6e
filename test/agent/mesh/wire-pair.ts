/** Two hosts with a task on each of their networks, and what the first host puts on the wire for a datagram between these tasks. */
import type { Socket } from "node:dgram";
import { once } from "node:events";
import { bytesToIp } from "../../../native-bindings/address-text.js";
import { bpf } from "../../../native-bindings/classic-bpf.js";
import { ETH_P_IP, PacketSocket } from "../../../native-bindings/packet-socket.js";
import { RouteSocket } from "../../../native-bindings/route/index.js";
import { inNamespace, openNamespace, openUdpSocket } from "../../../netns/index.js";
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { DataPlaneChange } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { endpoint, update } from "../network/rows.js";
import type { MeshHost, MeshHosts } from "./mesh-hosts.js";

/** It is not the default, so that a test notices where the cluster's choice gets lost. */
export const DATA_PATH_PORT = 7789;
export const TASK_PORT = 99;
/** The headers of IPv4 and UDP. */
export const HEADER_BYTES = 28;
export const IP_HEADER_BYTES = 20;
/** The offsets in a UDP datagram that carries VXLAN (RFC 7348). */
export const VXLAN_AT = 8;
const FRAME_AT = 16;
export const INNER_PACKET_AT = 30;
const PATIENCE_MS = 60_000;

export function networkOf(
  id: string,
  vni: number,
  number: number,
  encryption?: NetworkFacts["encryption"],
): NetworkFacts {
  const addresses = { subnet: `10.0.${number}.0/24`, gatewayPrefix: `10.0.${number}.1/24` };
  return { id, name: id, vni, ...addresses, internal: false, ingress: false, ...(encryption && { encryption }) };
}

/** @param index that of the task's host */
export function taskAddress({ subnet }: NetworkFacts, index: number): string {
  return subnet.replace("0/24", `1${index}`);
}

/** Returns the changes that give a host its task on each network, and the rows of both hosts. */
export function changesFor(
  { hosts }: MeshHosts,
  host: MeshHost,
  networks: readonly NetworkFacts[],
  revision: number,
): readonly DataPlaneChange[] {
  const tasks = networks.map((network): DataPlaneChange => {
    const { id } = network;
    const attachments = [{ networkId: id, addressPrefix: `${taskAddress(network, hosts.indexOf(host))}/24` }];
    const names = { id, name: id, serviceId: id, serviceName: id, hostname: id };
    return { kind: "task", task: { ...names, slot: 1, attachments, ingressPorts: [], hostPorts: [] } };
  });
  const endpoints = networks.flatMap((network) =>
    hosts.map((owner, index) =>
      endpoint({
        id: `${network.id}${index}/${network.id}`,
        nodeId: owner.nodeId,
        networkId: network.id,
        address: taskAddress(network, index),
        mac: macFromAddress(taskAddress(network, index)),
        tunnelAddress: owner.host.address,
        wireguardKey: Buffer.from(owner.facts.wireguardKey ?? "", "base64"),
        revision,
      }),
    ),
  );
  return [{ kind: "networks", networks }, ...tasks, { kind: "rows", update: update({ revision, endpoints }) }];
}

export async function socketOfTask({ hosts }: MeshHosts, network: NetworkFacts, index: number): Promise<Socket> {
  using sandbox = openNamespace(hosts[index]!.sandbox(network.id));
  return await openUdpSocket(sandbox, { address: taskAddress(network, index), port: TASK_PORT });
}

export async function nextMessage(socket: Socket): Promise<string> {
  const { address } = socket.address();
  const [message] = await once(socket, "message", { signal: AbortSignal.timeout(PATIENCE_MS) }).catch((cause) => {
    throw new Error(`nothing has arrived at ${address}`, { cause });
  });
  return String(message);
}

/** Runs `work`, and returns the IPv4 packets that the first host has sent to the second meanwhile. */
export async function sentDuring({ hosts }: MeshHosts, work: () => Promise<void>): Promise<readonly Buffer[]> {
  using host = openNamespace(hosts[0]!.host.namespace);
  using routes = inNamespace(host, () => RouteSocket.open());
  const options = { filter: [bpf.accept], snapshotBytes: 2000, bufferBytes: 1 << 20 };
  await using capture = inNamespace(host, () => PacketSocket.open(options));
  await work();
  const uplink = routes.linkIndex("eth0");
  return (await capture.read(AbortSignal.abort()))
    .filter(({ linkIndex, protocol }) => linkIndex === uplink && protocol === ETH_P_IP)
    .map(({ bytes }) => bytes)
    .filter((packet) => bytesToIp(packet.subarray(16, 20)) === hosts[1]!.host.address);
}

/**
 * Sends a text from the first host's task to the second's, and back.
 * @returns the packets that have carried it there
 * @throws Error when it does not arrive
 */
export async function carry(hosts: MeshHosts, network: NetworkFacts, text: string): Promise<readonly Buffer[]> {
  await using first = await socketOfTask(hosts, network, 0);
  await using second = await socketOfTask(hosts, network, 1);
  // The way back comes first, so that the handshake of WireGuard is over before the capture.
  second.send(text, TASK_PORT, taskAddress(network, 0));
  await nextMessage(first);
  const packets = await sentDuring(hosts, async () => {
    first.send(text, TASK_PORT, taskAddress(network, 1));
    await nextMessage(second);
  });
  return packets.filter(({ length }) => length > text.length + HEADER_BYTES + INNER_PACKET_AT);
}

/** Reads a UDP datagram that carries a task's datagram in VXLAN. */
export function readVxlan(datagram: Buffer): object {
  const inner = datagram.subarray(INNER_PACKET_AT);
  return {
    port: datagram.readUInt16BE(2),
    flags: datagram.readUInt8(VXLAN_AT),
    vni: datagram.readUIntBE(VXLAN_AT + 4, 3),
    mac: datagram.toString("hex", FRAME_AT, FRAME_AT + 6),
    etherType: datagram.readUInt16BE(FRAME_AT + 12),
    from: bytesToIp(inner.subarray(12, 16)),
    to: bytesToIp(inner.subarray(16, 20)),
    text: inner.toString("utf8", HEADER_BYTES),
  };
}

/** Returns what {@link readVxlan} has to find in the datagram that has carried a text. */
export function expectedVxlan(network: NetworkFacts, text: string): object {
  const from = taskAddress(network, 0);
  const to = taskAddress(network, 1);
  const mac = macFromAddress(to).replaceAll(":", "");
  return { port: DATA_PATH_PORT, flags: 8, vni: network.vni, mac, etherType: ETH_P_IP, from, to, text };
}
