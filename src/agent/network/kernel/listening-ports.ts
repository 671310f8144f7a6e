/** Finds the ports that programs of a sandbox listen on, from the kernel's tables of sockets. */
import { readFileSync } from "node:fs";
import { bytesToIp } from "../../../../native-bindings/address-text.js";
import { type Listener, listeningSockets, socketAddress } from "../../../../native-bindings/socket-diagnostics.js";
import { ON_LOOPBACK, outsidePorts } from "../../../../native-bindings/socket-filter.js";
import { inNamespace, openNamespace } from "../../../../netns/namespace.js";
import { portRuns } from "../../../../netns/packet-filter/port-runs.js";
import type { ListeningPorts } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { readIfExists } from "../../../host/missing-file.js";
import { GOSSIP_PORT } from "../../../model/network/gossip-port.js";
import { LOCALHOST } from "../../../model/ports/host-listeners.js";
import { MAX_PORT } from "../../../model/ports/ports.js";
import type { PublishedPort } from "../local-task.js";

/**
 * The states of a connection that is not finished: ESTABLISHED, SYN_RECV, CLOSE_WAIT (the client has half-closed it and waits for its answer), and
 * FIN_WAIT1, LAST_ACK and CLOSING (the program has closed it, and the kernel still sends the answer).
 */
const UNFINISHED = ["01", "03", "08", "04", "09", "0B"];
/** Matches a local address in 127.0.0.0/8, also mapped to IPv6, or ::1. */
const LOOPBACK = /^(?:(?:0{16}FFFF0000)?[0-9A-F]{6}7F|0{24}01000000):/;
/** The same for the bytes of an address, in hexadecimal and in the network's order. */
const LOOPBACK_BYTES = /^(?:(?:0{20}ffff)?7f.{6}|0{31}1)$/;
/** The start of the default range of ephemeral ports. A client's unconnected UDP socket has such a port, and looks like a server's. */
const FIRST_EPHEMERAL_PORT = 32_768;
/** The limit on reported ports of one protocol, which keeps rows small for a program that listens on a range. */
const MAX_SERVED_PORTS = 16;
/** The limit on the runs of ports that the kernel compares each socket with. */
const MAX_FILTERED_RUNS = 64;

type Bound = Pick<Listener, "address" | "port"> & Partial<Listener>;

/** From where a socket can be reached. */
type Scope = "outside" | "loopback";

/** TCP_LISTEN and, for UDP, TCP_CLOSE of include/net/tcp_states.h: the values of `st` for a socket that accepts new flows. */
export const LISTENING = { tcp: "0A", udp: "07" } as const;

/**
 * Checks ports of a sandbox.
 * @returns those of `ports` that no program listens on; SCTP ports, for which the kernel keeps no such table, count as listening
 */
export function silentPorts(namespaceName: string, ports: readonly PublishedPort[]): readonly PublishedPort[] {
  using namespace = openNamespace(namespaceName);
  return inNamespace(namespace, () => {
    const listening = new Map<string, ReadonlySet<number>>();
    return ports.filter(({ protocol, targetPort, taskAddress, otherAddresses, isIpv6 }) => {
      if (protocol === "sctp") return false;
      const has = (key: string, read: () => ReadonlySet<number>) => getOrAdd(listening, key, read).has(targetPort);
      // A port that is silent in both families is named once.
      if (isIpv6)
        return has(protocol, () => listeningPorts(protocol)) && !has(`${protocol}6`, () => ipv6Ports(protocol));
      if (!taskAddress && !otherAddresses) return !has(protocol, () => listeningPorts(protocol));
      const isReached = (bound: string): boolean =>
        taskAddress ? bound === taskAddress : !otherAddresses!.includes(bound);
      return !has(`${protocol} ${taskAddress}`, () => ipv4Ports(protocol, isReached));
    });
  });
}

/** Returns the ports that accept IPv4 clients from outside. The address of a task's host name is often not reached. */
function ipv4Ports(protocol: "tcp" | "udp", isReached: (address: string) => boolean): ReadonlySet<number> {
  const found = socketsOf(protocol).filter(({ address, isIpv6Only }) => {
    const hex = address.toString("hex");
    if (isIpv6Only || LOOPBACK_BYTES.test(hex) || !/^(?:0{32}|(?:0{20}ffff)?.{8})$/.test(hex)) return false;
    return hex.endsWith("00000000") || isReached(bytesToIp(address.subarray(-4)));
  });
  return new Set(found.map(({ port }) => port));
}

/** Returns the ports that accept IPv6 clients from outside. Java binds 0.0.0.0 with a socket of IPv6, as ::ffff:0.0.0.0. */
function ipv6Ports(protocol: "tcp" | "udp"): ReadonlySet<number> {
  const isReached = (address: Buffer) =>
    address.length === 16 && !/^(?:0{20}ffff|0{31}1)/.test(address.toString("hex"));
  return new Set(socketsOf(protocol).flatMap(({ address, port }) => (isReached(address) ? [port] : [])));
}

/** Returns those of `ports` that a program of a sandbox listens on at a loopback address. */
export function loopbackPorts(namespaceName: string, ports: readonly PublishedPort[]): readonly PublishedPort[] {
  using namespace = openNamespace(namespaceName);
  return inNamespace(namespace, () => {
    const bound = { tcp: listeningPorts("tcp", "loopback"), udp: listeningPorts("udp", "loopback") };
    return ports.filter(({ protocol, targetPort }) => protocol !== "sctp" && bound[protocol].has(targetPort));
  });
}

/** Returns the lowest ports that programs of a sandbox listen on. */
export function servedPorts(namespaceName: string): ListeningPorts {
  const lowest = (ports: Iterable<number>) => [...ports].sort((a, b) => a - b).slice(0, MAX_SERVED_PORTS);
  using namespace = openNamespace(namespaceName);
  return inNamespace(namespace, () => ({
    tcp: lowest(listeningPorts("tcp")),
    udp: lowest(listeningPorts("udp")).filter((port) => port < FIRST_EPHEMERAL_PORT),
  }));
}

/**
 * Returns whether a client is connected to a program of a sandbox that accepts connections.
 * @param ignored addresses that are not those of clients; IPv6 ones in the form of RFC 5952
 */
export function isServing(namespaceName: string, ignored: ReadonlySet<string> = new Set()): boolean {
  using namespace = openNamespace(namespaceName);
  return inNamespace(namespace, () => {
    const listening = listeningPorts("tcp");
    const hasClient = (file: string) =>
      [...readTable(`/proc/thread-self/net/${file}`).matchAll(socketLines(UNFINISHED))].some(
        ([, local, port, remote]) =>
          !LOOPBACK.test(local!) && listening.has(Number.parseInt(port!, 16)) && !ignored.has(peerAddress(remote!)),
      );
    return listening.size > 0 && ["tcp", "tcp6"].some(hasClient);
  });
}

/** Returns the remote addresses of the TCP connections in the thread's namespace. */
export function tcpPeers(state: "established" | "half-open"): readonly string[] {
  const table = ["tcp", "tcp6"].map((file) => readTable(`/proc/thread-self/net/${file}`)).join("");
  const lines = table.matchAll(socketLines([state === "established" ? "01" : "03"]));
  return [...new Set(Array.from(lines, ([, , , remote]) => remote!))].map(peerAddress);
}

/** Reads an address of a table. A socket of IPv6 shows an IPv4 peer as ::ffff:a.b.c.d. */
function peerAddress(text: string): string {
  return bytesToIp(Buffer.from(text.replace(/^0{16}FFFF0000/, ""), "hex").swap32());
}

/**
 * Returns the ports that programs listen on in the thread's namespace.
 * @param skipped ports to leave out. The kernel passes over their sockets, of which the relay may have thousands.
 */
export function hostListeningPorts(
  protocol: "tcp" | "udp" = "tcp",
  skipped: readonly number[] = [],
): ReadonlySet<number> {
  return new Set(without(skipped, [...listeningPorts(protocol, "outside", filterOutside(skipped))]));
}

function filterOutside(skipped: readonly number[]): Uint8Array {
  const longest = portRuns(skipped).toSorted((a, b) => b[1] - b[0] - (a[1] - a[0]));
  return outsidePorts(longest.slice(0, MAX_FILTERED_RUNS));
}

/**
 * Returns the sockets of the thread's namespace that listen at some ports. One for both families is returned for each.
 * @param relayed the ports at which the relay for IPv6 clients listens, whose sockets are left out
 */
export function hostSockets(
  protocol: "tcp" | "udp",
  ports: ReadonlySet<number>,
  relayed: ReadonlySet<number>,
): readonly { readonly address: string; readonly port: number }[] {
  if (ports.size === 0) return [];
  const firstLocal = firstLocalPort();
  return socketsOf(protocol, filterOutside([...relayed.difference(ports)])).flatMap(
    ({ address: bytes, port, isIpv6Only }) => {
      if (!ports.has(port)) return [];
      // A client's unconnected socket looks like a server's, and a range of ephemeral ports often has one.
      if (protocol === "udp" && port >= firstLocal && (ports.has(port - 1) || ports.has(port + 1))) return [];
      const address = socketAddress(bytes);
      if (address.includes(":") && relayed.has(port) && isIpv6Only !== false) return [];
      return (address === "::" && !isIpv6Only ? ["0.0.0.0", address] : [address]).map((one) => ({
        address: one,
        port,
      }));
    },
  );
}

function without(skipped: readonly number[], ports: readonly number[]): readonly number[] {
  const runs = portRuns(skipped);
  return ports.filter((port) => !runs.some(([first, last]) => port >= first && port <= last));
}

/** Whether a program of the thread's namespace accepts connections from outside at a TCP port. */
export function hostListensOn(port: number): boolean {
  const below: [number, number][] = [[0, port - 1]];
  return listeningPorts("tcp", "outside", outsidePorts(port < MAX_PORT ? [...below, [port + 1, MAX_PORT]] : below)).has(
    port,
  );
}

/** A socket that is bound to one IPv4 address of the loopback. */
export interface LoopbackListener {
  readonly address: string;
  readonly port: number;
}

/** Returns such sockets of the thread's namespace. */
export function loopbackListeners(protocol: "tcp" | "udp"): readonly LoopbackListener[] {
  return socketsOf(protocol, ON_LOOPBACK).flatMap(({ address, port }) => {
    const isLoopback = /^(?:0{20}ffff)?7f.{6}$/.test(address.toString("hex"));
    return isLoopback ? { address: bytesToIp(address.subarray(-4)), port } : [];
  });
}

/** @param filter only saves time: the result may have other sockets too */
function socketsOf(protocol: "tcp" | "udp", filter?: Uint8Array): readonly Bound[] {
  return listeners(protocol, filter) ?? tableListeners(protocol);
}

/** The tables print an address as words of 32 bits in the host's byte order. */
function tableListeners(protocol: "tcp" | "udp"): readonly Bound[] {
  const table = [protocol, `${protocol}6`].map((file) => readTable(`/proc/thread-self/net/${file}`)).join("");
  return [...table.matchAll(socketLines([LISTENING[protocol]]))].map(([, address, port]) => ({
    address: Buffer.from(address!.slice(0, -1), "hex").swap32(),
    port: Number.parseInt(port!, 16),
  }));
}

const LOCAL_PORTS = "/proc/sys/net/ipv4/ip_local_port_range";

function firstLocalPort(): number {
  return Number.parseInt(readFileSync(LOCAL_PORTS, "utf8"), 10);
}

/**
 * Returns the TCP and UDP ports that the host's programs listen on where a published port would take their place, without the ephemeral range, which
 * clients use only briefly. The gossip port is left out too: it is the agent's own, and no service can publish it.
 * @param vxlanPort the port of the kernel's own tunnels, which come and go with networks
 */
export function hostServicePorts(
  vxlanPort: number,
  skipped: Readonly<Record<"tcp" | "udp", readonly number[]>> = { tcp: [], udp: [] },
): Readonly<Record<"tcp" | "udp", readonly number[]>> {
  const firstLocal = firstLocalPort();
  const below = (protocol: "tcp" | "udp") => {
    const onLocalhost = loopbackListeners(protocol).flatMap(({ address, port }) => (address === LOCALHOST ? port : []));
    const all = new Set([
      ...hostListeningPorts(protocol, skipped[protocol]),
      ...without(skipped[protocol], onLocalhost),
    ]);
    return [...all].filter((port) => port < firstLocal && port !== GOSSIP_PORT);
  };
  return { tcp: below("tcp"), udp: below("udp").filter((port) => port !== vxlanPort) };
}

/** A kernel without tcp_diag or udp_diag is asked only once, because each question makes it run modprobe. */
const hasDiagnostics = { tcp: true, udp: true };

function listeners(protocol: "tcp" | "udp", filter?: Uint8Array): readonly Listener[] | undefined {
  try {
    return hasDiagnostics[protocol] ? listeningSockets(protocol, filter) : undefined;
  } catch (error) {
    if (!["EPROTONOSUPPORT", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    hasDiagnostics[protocol] = false;
    return undefined;
  }
}

function listeningPorts(protocol: "tcp" | "udp", scope: Scope = "outside", filter?: Uint8Array): ReadonlySet<number> {
  const found = listeners(protocol, filter);
  if (found) {
    const isInScope = (address: Buffer) => LOOPBACK_BYTES.test(address.toString("hex")) === (scope === "loopback");
    return new Set(found.flatMap(({ address, port }) => (isInScope(address) ? [port] : [])));
  }
  const ports = new Set<number>();
  for (const file of [protocol, `${protocol}6`]) {
    const table = readTable(`/proc/thread-self/net/${file}`);
    for (const port of socketPorts(table, scope, [LISTENING[protocol]])) ports.add(port);
  }
  return ports;
}

/** Reads a table of sockets; a kernel without IPv6 has none for it. */
function readTable(path: string): string {
  return readIfExists(path) ?? "";
}

/**
 * Reads /proc/net/tcp and similar tables: `sl local_address rem_address st …`, with "0100007F:1F90" for 127.0.0.1:8080. Sockets
 * that are bound to a loopback address do not count, because they cannot be reached from outside.
 */
export function parseSockets(table: string, ...states: readonly string[]): readonly number[] {
  return socketPorts(table, "outside", states);
}

/** Matches the address, the port and the remote address of sockets in some states. One search skips the other lines: a busy server has tens of thousands in TIME_WAIT. */
function socketLines(states: readonly string[]): RegExp {
  return new RegExp(`^ *\\d+: (\\w+:)(\\w+) (\\w+):\\w+ (?:${states.join("|")})\\b`, "gm");
}

function socketPorts(table: string, scope: Scope, states: readonly string[]): readonly number[] {
  return [...table.matchAll(socketLines(states))].flatMap(([, address, port]) =>
    LOOPBACK.test(address!) === (scope === "loopback") ? [Number.parseInt(port!, 16)] : [],
  );
}
