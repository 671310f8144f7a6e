/**
 * Ends the connections of a task that its changed lists no longer allow. The rules end a connection only with its next
 * packet, so a program that waits for data would wait for ever. The thread must be in the host's namespace.
 */
import { abortSockets, endsKey } from "../../../../ipvs/aborts.js";
import { AF, kernelFamilies } from "../../../../ipvs/family.js";
import { PROTOCOL_NUMBERS } from "../../../../ipvs/frontends.js";
import { type ConntrackEntry, ConntrackSocket } from "../../../../native-bindings/conntrack/index.js";
import type { TcpEnds } from "../../../../native-bindings/socket-diagnostics.js";
import type { TransportProtocol } from "../../../../netns/packet-filter/rules.js";
import { PAIRED_RANGE, pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import { isListed } from "../../../model/network/address.js";
import { allowsDestination, coversPort, hasAddress, type TransportPort } from "../../../model/network/allow-lists.js";
import { portClients } from "../../../model/network/task-allow-lists.js";
import type { LocalTask } from "../local-task.js";
import type { Caller } from "./destination-rules.js";

/** The loopback, the addresses that stand for the relay's clients, and the cluster's own IPv6 addresses. */
const NO_CLIENTS = ["127.0.0.0/8", "::1", "240.0.0.0/4", PAIRED_RANGE];
/** TCP_CONNTRACK_TIME_WAIT and TCP_CONNTRACK_CLOSE of include/uapi/linux/netfilter/nf_conntrack_tcp.h. */
const ENDED_STATES: readonly (number | undefined)[] = [7, 8];

export interface ChangedTask {
  readonly task: LocalTask;
  /** Its address on the gateway bridge, and the bridge's subnet. */
  readonly address: string;
  readonly bridgeSubnet: string;
  /** Absent for a task without a list of destinations. */
  readonly caller?: Caller | undefined;
}

/** @param inSandbox runs a function in the task's namespace */
export function endForbiddenConnections(changed: ChangedTask, inSandbox: (work: () => void) => void): void {
  const { address, caller } = changed;
  using socket = ConntrackSocket.open();
  const isForbidden = ({ original }: Pick<ConntrackEntry, "original">) =>
    (original.source === address || original.source === pairedIpv6(address)) &&
    !mayCall(caller!, original.destination, portOf(original.protocol, original.destinationPort));
  const calls = new Set<string>();
  if (caller) socket.scan((flow) => void (isForbidden(flow) && calls.add(endsKey(flow.original))));
  const isRefusedClient = refusedClients(changed);
  inSandbox(() => abortSockets((ends) => calls.has(endsKey(ends)) || isRefusedClient(ends)));
  // Without its entry, the host no longer leads what the other side sends to the task.
  if (calls.size > 0) for (const family of kernelFamilies()) socket.deleteMatching(isForbidden, { family: AF[family] });
}

function mayCall({ grants, nameSets }: Caller, address: string, port: TransportPort | undefined): boolean {
  return (
    allowsDestination(grants, address, port) ||
    nameSets.some(({ ports, has }) => coversPort(ports, port) && has(address))
  );
}

/** Returns the addresses to which some tasks have open connections. @param sources their addresses on the bridge */
export function connectedAddresses(sources: readonly string[]): ReadonlySet<string> {
  const own = new Set(sources.flatMap((address) => [address, pairedIpv6(address)]));
  const called = new Set<string>();
  using socket = ConntrackSocket.open();
  socket.scan(({ original, tcpState }) => {
    if (own.has(original.source) && !ENDED_STATES.includes(tcpState)) called.add(original.destination);
  });
  return called;
}

export function portOf(protocolNumber: number, port = 0): TransportPort | undefined {
  const [protocol] = Object.entries(PROTOCOL_NUMBERS).find(([, number]) => number === protocolNumber) ?? [];
  return protocol === undefined ? undefined : { protocol: protocol as TransportProtocol, port };
}

/** Recognizes the sockets of a task whose peers can only be clients that no port admits. The function is pure. */
export function refusedClients({ task, bridgeSubnet }: Omit<ChangedTask, "address">): (ends: TcpEnds) => boolean {
  // Such a task has further links, on which anybody may call it.
  if (task.allowFrom === undefined || task.administersNetwork || task.lan) return () => false;
  const clientsOfPort = portClients(task.allowFrom);
  const subnets = task.attachments.flatMap(({ addressPrefix, addressPrefix6 }) => [
    addressPrefix,
    addressPrefix6 ?? "",
  ]);
  const ports = [...task.ingressPorts, ...task.hostPorts].filter(({ protocol }) => protocol === "tcp");
  return ({ sourcePort, destination }) => {
    const lists = ports.flatMap(({ targetPort, publishedPort: port }) =>
      targetPort === sourcePort ? [clientsOfPort({ protocol: "tcp", port })] : [],
    );
    const isRefused = lists.length > 0 && lists.every((clients) => clients && !hasAddress(clients, destination));
    return isRefused && !isListed(destination, [...NO_CLIENTS, bridgeSubnet, ...subnets]);
  };
}
