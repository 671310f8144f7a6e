/** Finds where packets are dropped: on the paths between hosts, in their firewalls, and by full tables of their kernels. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { FullTable } from "../../api/generated/tswarm/v1/network_report.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { GOSSIP_PORT } from "../../model/network/gossip-port.js";
import { MIN_PATH_MTU, MTU_OPTION } from "../../model/network/mtu-settings.js";
import { nameList } from "../../operations/name-list.js";
import { networkName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import { reportsOf } from "../health-reports.js";
import { lowerMtuCommand } from "../nodes/cut-off-by-mtu.js";
import { networkedServices } from "../nodes/node-problems.js";
import type { WordedProblem } from "../problem.js";
import { hostOf, nodeSubject, onHost, readable, shownTaskName } from "../wording.js";

/** What a node says about its path to another. */
interface Pair {
  readonly node: Node;
  readonly peerId: string;
}

const CHECK = "tsctl net check";

export function lostPacketProblems(snapshot: ClusterSnapshot): readonly WordedProblem[] {
  return [...blackHoles(snapshot), ...closedGossip(snapshot), ...droppingHosts(snapshot)];
}

function blackHoles(snapshot: ClusterSnapshot): readonly WordedProblem[] {
  const { nodes, networks } = snapshot;
  const holes = reportsOf(snapshot)
    .flatMap(([node, { network }]) => network?.blackHoles.map((hole) => ({ ...hole, node })) ?? [])
    .filter(({ peerId, networkId }) => nodes.has(peerId) && !isDown(nodes.get(peerId)) && networks.has(networkId))
    .sort((a, b) => a.pathMtu - b.pathMtu);
  if (holes.length === 0) return [];
  const { pair, between, about } = commonEnd(snapshot, holes);
  const { node, mtu, passingBytes, pathMtu } = pair;
  const network = networks.get(pair.networkId)!;
  // In these cases a network's MTU does not follow the interface's.
  const needsOption =
    Number(network.spec?.driverConfig?.options[MTU_OPTION]) > 0 ||
    pathMtu < MIN_PATH_MTU ||
    [...nodes.values()].some(({ description }) => isDockerNode(description));
  const remedy = needsOption
    ? `create the network again with --opt ${MTU_OPTION}=${pathMtu}`
    : "lower the MTU of the host's interface, also in its network configuration";
  const services = networkedServices(snapshot, node);
  const problem: WordedProblem = {
    ...about,
    kind: "mtu",
    key: "cluster/mtu",
    severity: services.length > 0 ? "error" : "warning",
    affected: [...about.affected, ...services],
    summary: `large packets are lost ${between}`,
    cause: `network ${networkName(network)} has an MTU of ${mtu}, but packets above ${passingBytes} bytes are lost, so connections open and then hang; the path between the hosts carries only ${pathMtu} bytes; repair the path, or ${remedy}`,
    command: (!needsOption && lowerMtuCommand(node, pair)) || CHECK,
  };
  return [problem];
}

/** Both ends must miss each other, because a node may run without gossip, or have just started. */
function closedGossip(snapshot: ClusterSnapshot): readonly WordedProblem[] {
  const reports = reportsOf(snapshot);
  const missing = new Map(reports.map(([{ id }, { network }]) => [id, new Set(network?.gossipMissingNodeIds)]));
  const pairs = reports.flatMap(([node]) =>
    [...missing.get(node.id)!].flatMap((peerId) => (missing.get(peerId)?.has(node.id) ? { node, peerId } : [])),
  );
  if (pairs.length === 0) return [];
  const { between, about } = commonEnd(snapshot, pairs);
  const summary = `gossip does not pass ${between}`;
  const cause = `the tunnel works, so a firewall probably blocks port ${GOSSIP_PORT}; this matters only while no manager is reachable, when these nodes cannot tell each other about failed tasks`;
  return [{ ...about, kind: "gossip", key: "cluster/gossip", severity: "warning", summary, cause, command: CHECK }];
}

/** Returns the command that lowers the MTU on the host of a black hole, if that helps. */
export function mtuCommand(snapshot: ClusterSnapshot): string | undefined {
  const { subject, command } = blackHoles(snapshot)[0] ?? {};
  // Without the address of a host, every command for it is replaced by one that only shows the node.
  return subject && command !== CHECK && command !== onHost(snapshot.nodes.get(subject.id)!, "") ? command : undefined;
}

/** Blames the reporting node that most of the broken paths begin or end at. */
export function commonEnd<Reported extends Pair>(snapshot: ClusterSnapshot, pairs: readonly Reported[]) {
  const peers = new Map<string, Set<string>>();
  for (const { node, peerId } of pairs) {
    getOrAdd(peers, node.id, () => new Set()).add(peerId);
    getOrAdd(peers, peerId, () => new Set()).add(node.id);
  }
  const pair = pairs.reduce((a, b) => (peers.get(b.node.id)!.size > peers.get(a.node.id)!.size ? b : a));
  const subject = nodeSubject(pair.node);
  const affected = [...peers.keys()].flatMap((id) => (id === subject.id ? [] : nodeSubject(snapshot.nodes.get(id)!)));
  const names = nameList([...peers.get(subject.id)!].map((id) => hostOf(snapshot, id)));
  return { pair, between: `between ${subject.name} and ${names}`, about: { subject, affected } };
}

/** Names who has the entries of a conntrack table, as far as the node has found that out. */
function tableUser(snapshot: ClusterSnapshot, { taskId, largestUser }: FullTable): string {
  const owner = snapshot.tasks.get(taskId);
  if (owner) return ` by task ${shownTaskName(snapshot, owner)}`;
  if (!largestUser) return "";
  const { publishedPort, percent } = largestUser;
  if (publishedPort > 0) return `, about ${percent}% of them by clients of published port ${publishedPort}`;
  const task = snapshot.tasks.get(largestUser.taskId);
  return task ? `, about ${percent}% of them by task ${shownTaskName(snapshot, task)}` : "";
}

function droppingHosts(snapshot: ClusterSnapshot): readonly WordedProblem[] {
  const found: WordedProblem[] = [];
  for (const [node, { network }] of reportsOf(snapshot)) {
    const add = (
      what: "conntrack" | "neighbours" | "firewall",
      fault: Omit<WordedProblem, "kind" | "key" | "subject" | "sinceMs">,
    ) => {
      const about = { key: `node/${node.id}/${what}`, subject: nodeSubject(node) };
      const affected = networkedServices(snapshot, node);
      found.push({ ...about, ...fault, kind: `node-${what}`, affected, command: onHost(node, fault.command) });
    };
    const { conntrack, neighbours, forwardingBlockedBy, hasLostRules } = network ?? {};
    if (conntrack) {
      const { used, limit, isPast, halfClosedPercent = 0 } = conntrack;
      const isFull = used >= 0.99 * limit;
      const halfClosed =
        halfClosedPercent >= 50
          ? `; about ${halfClosedPercent}% are half-closed connections; to free their entries sooner, start tswarmd with a lower --conntrack-half-closed-timeout`
          : "";
      const cause = `${used} of ${limit} entries are in use${tableUser(snapshot, conntrack)}, and the kernel drops new connections at the limit${halfClosed}`;
      const command = `sysctl -w net.netfilter.nf_conntrack_max=${2 * limit}`;
      const summary = `its conntrack table is ${isFull ? "" : "nearly "}full`;
      add("conntrack", { severity: isFull ? "error" : "warning", summary, cause, command, isPast });
    }
    if (neighbours) {
      const { limit, isIpv6, isPast } = neighbours;
      const cause = `the table has reached its limit of ${limit} entries, so the kernel drops packets to addresses that are not in the table yet`;
      const command = `sysctl -w net.${isIpv6 ? "ipv6" : "ipv4"}.neigh.default.gc_thresh3=${2 * limit}`;
      const summary = `its neighbour (${isIpv6 ? "IPv6" : "ARP"}) table is full`;
      add("neighbours", { severity: "error", summary, cause, command, isPast });
    }
    if (forwardingBlockedBy) {
      const what = hasLostRules ? "published ports" : "published ports and the outbound traffic of tasks";
      const cause = `${what} are blocked by ${readable(snapshot, forwardingBlockedBy)}`;
      const summary = "its firewall drops forwarded packets";
      add("firewall", { severity: "warning", summary, cause, command: "tsctl doctor" });
    }
  }
  return found;
}
