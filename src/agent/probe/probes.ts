/** Sends probes and reports their outcome. The requests come from people, so they are bounded, and every failure is an outcome. */
import { randomInt } from "node:crypto";
import { closeSync, openSync } from "node:fs";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { RouteSocket } from "../../../native-bindings/index.js";
import { echo } from "../../../netns/echo.js";
import { connectTcp, inNamespace, openNamespace, openUdpSocket } from "../../../netns/index.js";
import { ETHERNET_MTU } from "../../../overlay/mtu.js";
import { GATEWAY_BRIDGE, sandboxNamespace } from "../../../overlay/names.js";
import {
  NetworkProbeService,
  type Probe,
  ProbeKind,
  ProbeOutcome,
  type ProbeResult,
} from "../../api/generated/tswarm/v1/probe.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { nativePortChanges, observeIpv6Host } from "../../firewall/native-ports.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { clientAddresses, halfClosedSeconds, outlivesLateSegment, udpFlowDestinations } from "./conntrack-probes.js";
import { resolveIn } from "./dns-probe.js";
import { closingRules, type GossipPing, isAnswered } from "./gossip-probes.js";
import { createOutsideHost } from "./outside-host.js";
import { answerFollowClient, type FollowingNode } from "./routes/follow-client.js";

/** The limit on probes in one request, which bounds it to some three minutes if all of them time out. */
const MAX_PROBES = 4096;
/** The timeout of one probe. It allows for one retransmitted SYN or ARP request, while a user waits for the result. */
const TIMEOUT_MS = 3000;
/** How long to wait for an ICMP port unreachable. It is short because a host sends it at once, and a probe of an open port always waits this long. */
const REFUSAL_MS = 300;
/** The number of concurrent probes, which lets their timeouts overlap while it bounds the open sockets. */
const MAX_CONCURRENT_PROBES = 64;
/** The limit on reported clients with one source port. */
const MAX_SOURCES = 16;
/** The range of explicit source ports, which lies below Linux's default ephemeral range (from 32768) so that collisions are rare. */
const FIRST_SOURCE_PORT = 20_000;
const SOURCE_PORTS = 10_000;

/** The value of a probe's `from` that selects a simulated host outside the cluster. */
export const OUTSIDE_HOST = "stranger";

/** What tsctl has to know of a node to judge its probes. */
export interface ProbingNode extends FollowingNode {
  readonly halfClosedSeconds?: number | undefined;
}

/** Implements tswarm.v1.NetworkProbe on the node that sends the probes. */
export function probeAccess(
  nodeId: string,
  ping: GossipPing = () => undefined,
  node: ProbingNode = {},
): readonly CallHandler[] {
  return [
    unaryHandler(NetworkProbeService.run, async ({ probes }) => {
      if (probes.length > MAX_PROBES) throw invalidArgument(`too many probes: ${probes.length} (limit: ${MAX_PROBES})`);
      const results = await runProbes(probes, (sandboxId) => sandboxNamespace(nodeId, sandboxId), ping);
      return { results: results.map((one, at) => withNodeFacts(probes[at]!, one, node)) };
    }),
    unaryHandler(NetworkProbeService.checkNativePorts, async ({ ports }) => {
      if (ports.length > MAX_PROBES) throw invalidArgument(`too many ports: ${ports.length} (limit: ${MAX_PROBES})`);
      return { changes: await nativePortChanges(observeIpv6Host(GATEWAY_BRIDGE), ports) };
    }),
    unaryHandler(NetworkProbeService.followClient, (request) => answerFollowClient(request, node)),
  ];
}

function withNodeFacts({ kind }: Probe, one: ProbeResult, node: ProbingNode): ProbeResult {
  if (kind === ProbeKind.PROBE_HALF_CLOSED) return { ...one, chosenSeconds: node.halfClosedSeconds };
  const isLost = kind === ProbeKind.PROBE_CONNECT && one.outcome === ProbeOutcome.PROBE_SILENT;
  return isLost ? { ...one, linkName: node.linkName } : one;
}

/** Runs the probes. @param namespaceOf returns the name of a sandbox's namespace */
async function runProbes(
  probes: readonly Probe[],
  namespaceOf: (sandboxId: string) => string,
  ping: GossipPing,
): Promise<readonly ProbeResult[]> {
  const namespaces = new Map<string, number | Error>();
  const closing: (() => void)[] = [];
  try {
    for (const { from } of probes) if (!namespaces.has(from)) namespaces.set(from, open(from, namespaceOf, closing));
    const run = (probe: Probe) => outcomeOf(probe, namespaces.get(probe.from)!, ping);
    return await mapConcurrently(probes, MAX_CONCURRENT_PROBES, run);
  } finally {
    for (const close of closing) close();
  }
}

/** Opens the namespace that a probe is sent from. @returns its descriptor, or the reason why there is none */
function open(from: string, namespaceOf: (sandboxId: string) => string, closing: (() => void)[]): number | Error {
  try {
    if (from === "") {
      const fd = openSync("/proc/thread-self/ns/net", "r");
      closing.push(() => closeSync(fd));
      return fd;
    }
    const namespace = from === OUTSIDE_HOST ? createOutsideHost() : openNamespace(namespaceOf(from));
    closing.push(() => namespace[Symbol.dispose]());
    return namespace.fd;
  } catch (error) {
    return error as Error;
  }
}

async function outcomeOf(probe: Probe, namespace: number | Error, ping: GossipPing): Promise<ProbeResult> {
  try {
    if (namespace instanceof Error) throw namespace;
    if (!(probe.kind in SENDERS)) throw new Error("this node's tswarm is too old for this probe");
    return await SENDERS[probe.kind](namespace, probe, ping);
  } catch (error) {
    return result(ProbeOutcome.PROBE_FAILED, { found: (error as Error).message });
  }
}

type Send = (namespace: number, probe: Probe, ping: GossipPing) => Promise<ProbeResult>;

const SENDERS: Readonly<Record<ProbeKind, Send>> = {
  [ProbeKind.PROBE_ECHO]: async (namespace, { address, bytes: asked }) => {
    const bytes = asked || inNamespace(namespace, () => linkMtu(address));
    return result(ECHOES[await echo(namespace, address, bytes, TIMEOUT_MS)], { bytes });
  },
  [ProbeKind.PROBE_CONNECT]: async (namespace, { address, port }) => connect(connectTcp(namespace, { address, port })),
  [ProbeKind.PROBE_SAME_PORT]: async (namespace, { address, otherAddress, port }) => {
    // Most programs let the kernel choose their ports, and it chooses others.
    const from = { address: "0.0.0.0", port: randomInt(FIRST_SOURCE_PORT, FIRST_SOURCE_PORT + SOURCE_PORTS) };
    const sockets = [address, otherAddress].map((to) => connectTcp(namespace, { address: to, port }, from));
    const outcomes = await Promise.all(sockets.map((socket) => connect(socket, true)));
    for (const socket of sockets) socket.destroy();
    return outcomes.find(({ outcome }) => outcome !== ProbeOutcome.PROBE_ANSWERED) ?? outcomes[0]!;
  },
  [ProbeKind.PROBE_DATAGRAM]: async (namespace, { address, port }) => {
    const udp = await openUdpSocket(namespace, { address: address.includes(":") ? "::" : "0.0.0.0", port: 0 });
    try {
      const refused = new Promise<ProbeResult>((done) => {
        udp.once("error", () => done(result(ProbeOutcome.PROBE_REFUSED)));
      });
      await new Promise<void>((connected) => udp.connect(port, address, connected));
      udp.send("");
      return await Promise.race([refused, sleep(REFUSAL_MS, result(ProbeOutcome.PROBE_SILENT))]);
    } finally {
      udp.close();
    }
  },
  [ProbeKind.PROBE_RESOLVE]: async (namespace, { name }) => {
    const addresses = await resolveIn(namespace, name, TIMEOUT_MS);
    if (!addresses) return result(ProbeOutcome.PROBE_SILENT);
    return result(ProbeOutcome.PROBE_ANSWERED, { found: [...addresses].sort().join(" ") });
  },
  [ProbeKind.PROBE_CLIENT]: async (namespace, { port, targetPort, otherAddress: expected }) => {
    const all = clientAddresses(namespace, port, targetPort);
    const seen = [...all.filter((one) => one === expected), ...all.filter((one) => one !== expected)];
    if (seen.length === 0) return result(ProbeOutcome.PROBE_SILENT);
    return result(ProbeOutcome.PROBE_ANSWERED, { found: seen[0]!, sources: seen.slice(0, MAX_SOURCES).join(" ") });
  },
  [ProbeKind.PROBE_LATE_SEGMENT]: async (namespace, to) => {
    let first = result(ProbeOutcome.PROBE_SILENT);
    const hasSurvived = await outlivesLateSegment(namespace, to, async (connection) => {
      first = await connect(connection, true);
      return first.outcome === ProbeOutcome.PROBE_ANSWERED;
    });
    return hasSurvived ? first : result(ProbeOutcome.PROBE_RESET);
  },
  [ProbeKind.PROBE_HALF_CLOSED]: async (namespace) => {
    const seconds = await halfClosedSeconds(namespace);
    return seconds === undefined ? result(ProbeOutcome.PROBE_SILENT) : result(ProbeOutcome.PROBE_ANSWERED, { seconds });
  },
  [ProbeKind.PROBE_DATAGRAM_WAYS]: async (namespace, { port }) =>
    result(ProbeOutcome.PROBE_ANSWERED, { found: udpFlowDestinations(namespace, port).join(" ") }),
  [ProbeKind.PROBE_GOSSIP]: async (namespace, to, ping) => {
    const datagram = ping(to.name);
    if (!datagram) throw new Error("this node has no gossip keys");
    const isOpen = await isAnswered(namespace, to, datagram, TIMEOUT_MS);
    return result(isOpen ? ProbeOutcome.PROBE_ANSWERED : ProbeOutcome.PROBE_SILENT);
  },
  [ProbeKind.PROBE_FIREWALL]: async (namespace, { name, port, nodeAddresses }) => {
    if (name !== "tcp" && name !== "udp") throw new Error("the protocol must be tcp or udp");
    const rules = inNamespace(namespace, () => closingRules(name, port, nodeAddresses?.split(",") ?? []));
    return rules ? result(ProbeOutcome.PROBE_REFUSED, rules) : result(ProbeOutcome.PROBE_ANSWERED);
  },
};

const ECHOES = {
  answered: ProbeOutcome.PROBE_ANSWERED,
  silent: ProbeOutcome.PROBE_SILENT,
  "too-long": ProbeOutcome.PROBE_TOO_LONG,
  unreachable: ProbeOutcome.PROBE_UNREACHABLE,
} as const;

/** Returns the MTU of the link that leads to the address from the thread's namespace. */
export function linkMtu(address: string): number {
  using socket = RouteSocket.open();
  const { linkIndex } = socket.routeTo({ destination: address });
  return (linkIndex === undefined ? undefined : socket.link({ index: linkIndex })?.mtu) ?? ETHERNET_MTU;
}

/** Waits for a connection. @param isKept whether it stays open once it is established */
function connect(socket: Socket, isKept = false): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const finish = (outcome: ProbeResult) => {
      clearTimeout(timer);
      if (!isKept) socket.destroy();
      resolve(outcome);
    };
    const timer = setTimeout(() => finish(result(ProbeOutcome.PROBE_SILENT)), TIMEOUT_MS);
    socket.on("connect", () => {
      const { localAddress = "", localPort = 0 } = socket;
      finish(result(ProbeOutcome.PROBE_ANSWERED, { localAddress, localPort }));
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      const outcome = FAILURES[error.code ?? ""];
      const failure = { found: error.message, errorCode: error.code };
      finish(outcome === undefined ? result(ProbeOutcome.PROBE_FAILED, failure) : result(outcome));
    });
  });
}

const FAILURES: Readonly<Record<string, ProbeOutcome>> = {
  ECONNREFUSED: ProbeOutcome.PROBE_REFUSED,
  ECONNRESET: ProbeOutcome.PROBE_REFUSED,
  EHOSTUNREACH: ProbeOutcome.PROBE_UNREACHABLE,
  ENETUNREACH: ProbeOutcome.PROBE_UNREACHABLE,
  ETIMEDOUT: ProbeOutcome.PROBE_SILENT,
};

function result(outcome: ProbeOutcome, more: Partial<ProbeResult> = {}): ProbeResult {
  return { outcome, found: "", localAddress: "", localPort: 0, bytes: 0, seconds: 0, ...more };
}
