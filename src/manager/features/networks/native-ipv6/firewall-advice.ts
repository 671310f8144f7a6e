/** Asks the nodes what their firewalls would do with ports that become native, and words the warnings. */
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type NativePort,
  type NativePortChange,
  NetworkProbeService,
} from "../../../../api/generated/tswarm/v1/probe.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { namesByText } from "../../../../model/network/load-balancing.js";
import { NATIVE_IPV6_LABEL } from "../../../../model/ports/native-ipv6.js";
import { nativePortsText, newNativePorts } from "../../../../model/ports/native-ports.js";
import { StatusError } from "../../../../rpc/status-error.js";
import { forEachNode, type NodeCaller } from "../../../access/own-call.js";
import { hostnameOf } from "../../../calls/names.js";
import type { SpecChange } from "../../../control/hooks.js";

/** For each node. A client waits meanwhile, so nodes whose turn comes after twice as long are not asked. */
const TIMEOUT_MS = 2500;
/** The limit on a rule's text, which a node has written. */
const MAX_RULE_LENGTH = 200;
/** The limit on the lines about one service, since every node may have another rule. */
const MAX_LINES = 4;

const EFFECTS: readonly (readonly [keyof NativePortChange, string])[] = [
  ["bypassedRule", "opens"],
  ["closingRule", "closes"],
];

export async function firewallAdvice(
  changes: readonly SpecChange[],
  nodes: readonly Node[],
  caller: NodeCaller,
): Promise<readonly string[]> {
  const owned = changes.flatMap(({ spec, before }) =>
    newNativePorts(spec, before).map((port) => ({ service: spec?.annotations?.name ?? "", port })),
  );
  if (owned.length === 0) return [];
  const ports = owned.map(({ port }) => port);
  const answers = await askNodes(nodes, ports, caller);
  return [...new Set(owned.map(({ service }) => service))].flatMap((service) => {
    const isOwn = (at: number) => owned[at]!.service === service;
    const texts = answers.flatMap(({ host, found }) =>
      effectsOf(ports, found, isOwn).map((text) => [host, text] as const),
    );
    return [...namesByText(texts)]
      .slice(-MAX_LINES)
      .map(([text, hosts]) => `service ${service}: on ${hosts}, the label ${NATIVE_IPV6_LABEL} ${text}`);
  });
}

/** Words the answer of one node about some of the ports. */
function effectsOf(
  ports: readonly NativePort[],
  found: Answer["found"],
  isOwn: (at: number) => boolean,
): readonly string[] {
  if (!found)
    return [
      'may open ports that the firewall closes today; tswarm cannot tell, because the node did not report its firewall rules; run "tsctl doctor" there',
    ];
  return EFFECTS.flatMap(([field, verb]) => {
    const rules = ports.map((_, at) => isOwn(at) && found[at]?.[field]);
    const rule = rules.find(Boolean);
    if (!rule) return [];
    const shown = rule.replace(/[^ -~]+/g, " ").slice(0, MAX_RULE_LENGTH);
    const reason = field === "bypassedRule" ? `bypass the input chain (${shown})` : `pass the forward chain (${shown})`;
    const named = nativePortsText(ports.filter((_, at) => rules[at]));
    return `${verb} ${named} to IPv6 clients, since native ports ${reason}; see "tsctl doctor" there`;
  });
}

interface Answer {
  readonly host: string;
  /** A change for each port; undefined when the node has not answered. */
  found?: readonly NativePortChange[];
}

async function askNodes(nodes: readonly Node[], ports: NativePort[], caller: NodeCaller): Promise<readonly Answer[]> {
  const able = nodes.filter(({ description }) => isTswarmAgent(description));
  const answers = new Map(able.map((node): [Node, Answer] => [node, { host: hostnameOf(node) }]));
  const lastTurn = AbortSignal.timeout(2 * TIMEOUT_MS);
  await forEachNode(able, async (node) => {
    if (lastTurn.aborted || node.status?.state !== NodeState.READY) return;
    try {
      const request = { nodeId: node.id, ports };
      answers.get(node)!.found = (await caller.ask(NetworkProbeService.checkNativePorts, request, TIMEOUT_MS)).changes;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
    }
  });
  return [...answers.values()];
}
