/**
 * Checks the gossip port between the nodes that gossip. A cluster works without it, and firewalls from before there was gossip keep it closed, so
 * what is found here is only a warning.
 */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { MembersResponse_Cause as Cause } from "../../../api/generated/tswarm/v1/members.js";
import { ProbeOutcome as Outcome, Probe, ProbeKind } from "../../../api/generated/tswarm/v1/probe.js";
import { about, type Finding, say, wordsOf } from "../../../model/findings/finding.js";
import { dataPathAddress, TUNNEL_ADDRESS_LABEL } from "../../../model/labels/node-labels.js";
import { GOSSIP_PORT, WITHOUT_GOSSIP } from "../../../model/network/gossip-port.js";
import { nameList } from "../../../operations/name-list.js";
import { nodeName } from "../../../operations/objects.js";
import { hasAnswered, isGossiping, type NodeView } from "../members/views.js";
import { proseLines } from "../prose.js";
import { labelledRemedy } from "../remedies.js";
import type { SendProbes } from "./clients.js";
import { ringPairs } from "./plan.js";

/** What keeps gossip from one node. The subject is "7946/tcp" or "7946/udp", or "gossip" for a node that does not gossip. */
export interface GossipWarning extends Finding {
  readonly node: string;
  /** The nodes that did not reach the port. */
  readonly from: readonly string[];
}

const ADVICE = {
  [Cause.DISABLED]: "restart tswarmd there without --no-gossip, if the port is free",
  [Cause.PORT_RESERVED]: say`there is nothing to do; the node cannot use gossip as long as port ${GOSSIP_PORT} is reserved for that other use`,
  [Cause.FAILED]: 'to see which program holds the port, run "tsctl doctor" on that node',
};

const PROTOCOLS = [
  { protocol: "tcp", kind: ProbeKind.PROBE_CONNECT },
  { protocol: "udp", kind: ProbeKind.PROBE_GOSSIP },
] as const;

/** Returns the warnings. Nodes without a view, such as Docker's, neither send probes nor get them. */
export async function checkGossip(
  nodes: readonly Node[],
  views: readonly NodeView[],
  send: SendProbes,
): Promise<readonly GossipWarning[]> {
  const gossiping = new Set(views.filter(isGossiping).map(({ id }) => id));
  const ends = nodes.flatMap((node) => {
    const address = node.description?.engine?.labels[TUNNEL_ADDRESS_LABEL];
    return address && gossiping.has(node.id) ? [{ node, address }] : [];
  });
  const plan = ringPairs(ends).flatMap(([from, { node: to, address }]) =>
    PROTOCOLS.map(({ protocol, kind }) => {
      const probe = Probe.fromPartial({ kind, address, port: GOSSIP_PORT, name: to.id });
      return { nodeId: from.node.id, probe, from: nodeName(from.node), to, protocol };
    }),
  );
  const results = await send(plan);
  // A probe that could not be sent says nothing about the port.
  const lost = plan.filter((_, at) => ![Outcome.PROBE_ANSWERED, Outcome.PROBE_FAILED].includes(results[at]!.outcome));
  const closed = Map.groupBy(lost, ({ to, protocol }) => `${nodeName(to)} ${to.id} ${protocol}`);
  const ports = [...closed.keys()].sort().map((key) => {
    const probes = closed.get(key)!;
    return { ...probes[0]!, from: probes.map(({ from }) => from).sort() };
  });
  const rules = await send(
    ports.map(({ to, protocol }) => ({
      nodeId: to.id,
      probe: Probe.fromPartial({
        kind: ProbeKind.PROBE_FIREWALL,
        name: protocol,
        port: GOSSIP_PORT,
        nodeAddresses: otherAddresses(nodes, to),
      }),
    })),
  );
  const blocked = ports.map(({ to, protocol, from }, at): GossipWarning => {
    const { outcome, found, remedy = "" } = rules[at]!;
    const what = `${GOSSIP_PORT}/${protocol}`;
    const { warning } = about(what, { node: nodeName(to), from });
    if (outcome === Outcome.PROBE_REFUSED) return warning("blocked", say`blocked by ${found}`, { command: remedy });
    const advice = say`allow ${what} in the firewalls and security groups between the hosts`;
    return warning("no-answer", "no answer", advice);
  });
  return [...views.flatMap(notGossiping), ...blocked];
}

function otherAddresses(nodes: readonly Node[], own: Node): string {
  return nodes
    .filter(({ id }) => id !== own.id)
    .map(dataPathAddress)
    .join();
}

function notGossiping(node: NodeView): readonly GossipWarning[] {
  if (!hasAnswered(node) || isGossiping(node)) return [];
  const { problem, cause = Cause.FAILED } = node.view;
  const { warning } = about("gossip", { node: node.hostname, from: [] });
  // A newer node may know more causes.
  const known = cause in ADVICE ? cause : Cause.FAILED;
  return [warning(Cause[known].toLowerCase(), problem, ADVICE[known])];
}

/** Makes the words of a warning, as its JSON has them. */
export function gossipRow(warning: GossipWarning) {
  const { text: found, advice: remedy } = wordsOf(warning);
  return { node: warning.node, what: warning.subject, from: warning.from, found, remedy };
}

/** Formats warnings, those with the same cause together: most often all hosts have the same firewall. */
export function renderGossipWarnings(warnings: readonly GossipWarning[], columns?: number): string {
  if (warnings.length === 0) return "";
  const groups = Map.groupBy(warnings.map(gossipRow), ({ what, found, remedy }) =>
    JSON.stringify([what, found, remedy]),
  );
  const paragraphs = [...groups.values()].map((group) => {
    const { what, found, remedy } = group[0]!;
    const nodes = nameList(group.map(({ node }) => node));
    const senders = nameList([...new Set(group.flatMap(({ from }) => from))]);
    const problem =
      what === "gossip" ? `no gossip on ${nodes}` : `gossip port ${what} of ${nodes} cannot be reached from ${senders}`;
    return `${proseLines([`WARNING: ${problem}: ${found}`])}${labelledRemedy("  Fix: ", remedy, columns).join("\n")}\n`;
  });
  return `${paragraphs.join("")}${proseLines([`The cluster works without gossip, but ${WITHOUT_GOSSIP}.`])}`;
}
