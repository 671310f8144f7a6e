/**
 * Tests how the kernel's connection tracking treats connections with late segments, half-closed ones, and datagrams, which have no end.
 */
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { AF, kernelFamilies } from "../../../ipvs/family.js";
import { bytesToIp, ipToBytes } from "../../../native-bindings/address-text.js";
import { type ConntrackEntry, ConntrackSocket, type Tuple } from "../../../native-bindings/index.js";
import { connectOver, connectTcp, inNamespace, listenTcp, portOf, tcpDescriptor } from "../../../netns/index.js";
import { sendLateSegment } from "../../../netns/late-segment.js";

const IPPROTO_TCP = 6;
const IPPROTO_UDP = 17;
/** TCP_CONNTRACK_CLOSE_WAIT of include/uapi/linux/netfilter/nf_conntrack_tcp.h. */
const CLOSE_WAIT = 5;
/** The interval for polling a conntrack entry. It is short because the awaited ACK only crosses the loopback device. */
const POLL_INTERVAL_MS = 10;
const LOOPBACK = "127.0.0.1";
/** The timeout of the loopback connection, the same as that of other probes. It is meant for a packet filter that drops loopback traffic. */
const LOOPBACK_TIMEOUT_MS = 3000;
/** The wait for the greeting of a server that speaks first: data that arrives later would change the sequence number that a reset must have. */
const GREETING_MS = 100;
/** How long to wait for a reset, which takes one round trip; this allows for a slow path. */
const RESET_MS = 500;
/** IP_VS_TCP_S_CLOSE_WAIT of net/netfilter/ipvs/ip_vs_proto_tcp.c, a timeout that nothing changes. */
const IPVS_CLOSE_WAIT_SECONDS = 60;
const IPVS_SERVICES = "/proc/thread-self/net/ip_vs";
/** The number of header lines in /proc/net/ip_vs. */
const IPVS_HEADER_LINES = 3;

/**
 * Tests a connection with a late segment.
 * @param connected whether the connection gets established
 * @returns false when a segment outside of the connection's window ended it
 */
export async function outlivesLateSegment(
  namespace: number,
  to: { readonly address: string; readonly port: number },
  connected: (connection: Socket) => Promise<boolean>,
): Promise<boolean> {
  const fd = tcpDescriptor(namespace, to.address);
  const connection = connectOver(fd, to);
  try {
    if (!(await connected(connection))) return true;
    let isReset = false;
    const reset = new Promise<void>((resolve) => {
      connection.on("error", () => {
        isReset = true;
        resolve();
      });
    });
    connection.resume();
    await sleep(GREETING_MS);
    // A connection that the program has closed gives no further result.
    if (connection.destroyed || connection.readableEnded) return !isReset;
    sendLateSegment(namespace, fd, connection);
    await Promise.race([reset, sleep(RESET_MS)]);
    return !isReset;
  } finally {
    connection.destroy();
  }
}

/**
 * Measures how long a connection is tracked after its client has closed its side.
 * @returns the time in seconds; undefined where no connections are tracked
 */
export async function halfClosedSeconds(namespace: number): Promise<number | undefined> {
  if (inNamespace(namespace, balancesByIpvs)) return IPVS_CLOSE_WAIT_SECONDS;
  const accepted: Socket[] = [];
  const take = (connection: Socket) => accepted.push(connection.resume());
  const listener = await listenTcp(namespace, { address: LOOPBACK, port: 0 }, take, { allowHalfOpen: true });
  const port = portOf(listener);
  const client = connectTcp(namespace, { address: LOOPBACK, port });
  try {
    // A host's packet filter may block its loopback too.
    const options = { signal: AbortSignal.timeout(LOOPBACK_TIMEOUT_MS) };
    await Promise.all([once(client, "connect", options), once(listener, "connection", options)]);
    const closed = once(accepted[0]!, "end", options);
    client.end();
    await closed;
    const { localPort: sourcePort = 0 } = client;
    const original = {
      protocol: IPPROTO_TCP,
      source: LOOPBACK,
      destination: LOOPBACK,
      sourcePort,
      destinationPort: port,
    };
    for (;;) {
      const entry = entriesOf(namespace, original)[0];
      if (!entry || entry.tcpState === CLOSE_WAIT) return entry?.timeoutSeconds;
      // The other side acknowledges the end a moment later.
      await sleep(POLL_INTERVAL_MS, undefined, options);
    }
  } finally {
    client.destroy();
    for (const connection of accepted) connection.destroy();
    listener.close();
  }
}

/** Returns the addresses to which the namespace forwards datagrams for a port. One of IPv6 is named by the IPv4 address with which it ends. */
export function udpFlowDestinations(namespace: number, port: number): readonly string[] {
  const entries = entriesOf(namespace, { protocol: IPPROTO_UDP, destinationPort: port });
  return [...new Set(entries.map(({ reply }) => bytesToIp(ipToBytes(reply.source).subarray(-4))))].sort();
}

/**
 * Returns the addresses of the TCP clients with a source port. There are several under traffic: every client chooses its ports by itself.
 * @param targetPort the port at which their connections ended; without it, the task's own connections count too
 */
export function clientAddresses(namespace: number, sourcePort: number, targetPort?: number): readonly string[] {
  const entries = entriesOf(namespace, { protocol: IPPROTO_TCP, sourcePort });
  const wanted = entries.filter(({ reply }) => targetPort === undefined || reply.sourcePort === targetPort);
  return [...new Set(wanted.map(({ original }) => original.source))];
}

function entriesOf(namespace: number, original: Partial<Tuple>): readonly ConntrackEntry[] {
  const entries = inNamespace(namespace, () => {
    using socket = ConntrackSocket.open();
    const families = original.source === undefined ? kernelFamilies() : ["ip" as const];
    return families.flatMap((family) => socket.entries({ family: AF[family], original }));
  });
  // Kernels before 5.8 ignore the filter.
  const fields = Object.keys(original) as (keyof Tuple)[];
  return entries.filter((entry) => fields.every((field) => entry.original[field] === original[field]));
}

function balancesByIpvs(): boolean {
  return (
    existsSync(IPVS_SERVICES) && readFileSync(IPVS_SERVICES, "utf8").trimEnd().split("\n").length > IPVS_HEADER_LINES
  );
}
