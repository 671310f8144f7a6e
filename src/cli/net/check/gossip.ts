/**
 * Checks the gossip port between the nodes that gossip. A cluster works without it, and firewalls from before there was gossip keep it closed, so
 * what is found here is only a warning.
 */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ProbeOutcome as Outcome, Probe, ProbeKind } from "../../../api/generated/tswarm/v1/probe.js";
import { groupBy } from "../../../async/get-or-add.js";
import { nameList } from "../../../client/name-list.js";
import { nodeName } from "../../../client/objects.js";
import { dataPathAddress, TUNNEL_ADDRESS_LABEL } from "../../../model/labels/node-labels.js";
import { GOSSIP_PORT, WITHOUT_GOSSIP } from "../../../model/network/gossip-port.js";
import { visible } from "../../render/table.js";
import { hasAnswered, isGossiping, type NodeView } from "../members/views.js";
import { proseLines } from "../prose.js";
import type { SendProbes } from "./clients.js";
import { ringPairs } from "./plan.js";

/** Something that keeps gossip from one node. */
export interface GossipWarning {
  readonly node: string;
  /** "7946/tcp" or "7946/udp"; "gossip" for a node that does not gossip. */
  readonly what: string;
  /** The nodes that did not reach the port. */
  readonly from: readonly string[];
  readonly found: string;
  /** What to do, on that node. */
  readonly remedy: string;
}

const PROTOCOLS = [
  { protocol: "tcp", kind: ProbeKind.PROBE_CONNECT },
  { protocol: "udp", kind: ProbeKind.PROBE_GOSSIP },
] as const;

/** Returns the warnings. Nodes without a view, such as older agents, neither send probes nor get them. */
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
  const closed = new Map<string, { readonly to: Node; readonly protocol: string; readonly from: string[] }>();
  for (const [at, { from, to, protocol }] of plan.entries()) {
    // A probe that could not be sent says nothing about the port.
    if ([Outcome.PROBE_ANSWERED, Outcome.PROBE_FAILED].includes(results[at]!.outcome)) continue;
    const key = `${nodeName(to)} ${to.id} ${protocol}`;
    closed.set(key, { to, protocol, from: [...(closed.get(key)?.from ?? []), from].sort() });
  }
  const ports = [...closed.keys()].sort().map((key) => closed.get(key)!);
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
    const cause =
      outcome === Outcome.PROBE_REFUSED
        ? { found: `blocked by ${found}`, remedy }
        : { found: "no answer", remedy: `allow ${what} in the firewalls and security groups between the hosts` };
    return { node: nodeName(to), what, from, ...cause };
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
  const { problem } = node.view;
  return [{ node: node.hostname, what: "gossip", from: [], found: problem, remedy: remedyFor(problem) }];
}

function remedyFor(problem: string): string {
  if (problem.includes("--no-gossip")) return "restart tswarmd there without --no-gossip, if the port is free";
  if (problem.includes(" is left to ")) return `none, for as long as that needs port ${GOSSIP_PORT}`;
  return 'run "tsctl doctor" there: it names a program that holds the port';
}

/** Formats warnings, those with the same cause together: most often all hosts have the same firewall. */
export function renderGossipWarnings(warnings: readonly GossipWarning[]): string {
  if (warnings.length === 0) return "";
  const groups = groupBy(warnings, ({ what, found, remedy }) => JSON.stringify([what, found, remedy]));
  const paragraphs = [...groups.values()].map((group) => {
    const { what, found, remedy } = group[0]!;
    const nodes = nameList(group.map(({ node }) => node));
    const senders = nameList([...new Set(group.flatMap(({ from }) => from))]);
    const problem =
      what === "gossip" ? `no gossip on ${nodes}` : `gossip port ${what} of ${nodes} cannot be reached from ${senders}`;
    // The remedy is not wrapped, so that a command can be pasted.
    return `${proseLines([`WARNING: ${problem}: ${found}`])}  Fix: ${visible(remedy)}\n`;
  });
  return `${paragraphs.join("")}${proseLines([`The cluster works without gossip, but ${WITHOUT_GOSSIP}.`])}`;
}
