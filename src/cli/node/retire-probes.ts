/** Finds out whether the host of a node that is down still runs. Its kernel answers probes without the daemon. */

import { isIP } from "node:net";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { NetworkProbeService, Probe, ProbeKind, ProbeOutcome } from "../../api/generated/tswarm/v1/probe.js";
import { dataPathAddress, isDockerNode } from "../../model/labels/node-labels.js";
import { GOSSIP_PORT } from "../../model/network/gossip-port.js";
import { isDown, isHostSilent } from "../../model/nodes/node-state.js";
import type { Connection } from "../../operations/connection.js";
import { askEachNode } from "../../operations/nodes/ask-each-node.js";
import { hostCommand } from "../../operations/nodes/host-command.js";
import { nodeName } from "../../operations/objects.js";
import { DetailedError } from "../failure.js";
import { isManager } from "./retire-plan.js";

/** The limit on nodes that send probes. Several do, since the host may be cut off from only some. */
const MAX_SENDERS = 8;
/** A probe ends after three seconds. */
const ASK_TIMEOUT_MS = 10_000;
/** Small enough for any link. */
const ECHO_BYTES = 84;

/** Returns the addresses of a node's host. One that a node which is up has too is a router's, or a new host's. */
export function hostAddresses(node: Node, nodes: readonly Node[]): readonly string[] {
  const of = (one: Node): string[] => [one.status?.addr ?? "", dataPathAddress(one)];
  const taken = nodes.filter((one) => one.id !== node.id && !isDown(one)).flatMap(of);
  return [...new Set(of(node))].filter(
    (address) => isIP(address) !== 0 && !/^(?:127\.|0\.0\.0\.0$|::1?$)/.test(address) && !taken.includes(address),
  );
}

/**
 * Sends new probes, because the leader's verdict is not taken back when a host returns without its daemon.
 * @throws DetailedError unless the host is silent
 */
export async function checkHostSilent(connection: Connection, node: Node, nodes: readonly Node[]): Promise<void> {
  const name = nodeName(node) || node.id;
  // A firewall between nodes may drop echoes, but must leave the port of the gossip open.
  const probes = hostAddresses(node, nodes).flatMap((address) => [
    Probe.fromPartial({ kind: ProbeKind.PROBE_ECHO, address, bytes: ECHO_BYTES }),
    Probe.fromPartial({ kind: ProbeKind.PROBE_CONNECT, address, port: GOSSIP_PORT }),
  ]);
  if (probes.length === 0) return;
  const senders = nodes
    .filter(({ status, description }) => status?.state === NodeState.READY && !isDockerNode(description))
    .sort((a, b) => Number(isManager(b)) - Number(isManager(a)))
    .slice(0, MAX_SENDERS);
  const replies = await askEachNode(senders, ({ id: nodeId }) =>
    connection.call(NetworkProbeService.run, { nodeId, probes }, ASK_TIMEOUT_MS),
  );
  const results = replies.flatMap((reply) =>
    ("answer" in reply ? reply.answer.results : []).map(({ outcome }, at) => ({
      outcome,
      sender: reply.location.node,
      address: probes[at]?.address,
    })),
  );
  const answer = results.find(({ outcome }) =>
    [ProbeOutcome.PROBE_ANSWERED, ProbeOutcome.PROBE_REFUSED].includes(outcome),
  );
  if (answer) {
    throw new DetailedError(
      `node ${name} is down, but its host still answers on the network; nothing was changed`,
      [
        `${answer.address} has answered ${answer.sender}.`,
        "A database on that host may still be running without tswarmd, and a restore would lose its newer writes.",
        "Start tswarmd on the host, or switch the host off and repeat this command.",
      ],
      [["To see why tswarmd is away", hostCommand(node, answer.address ?? "", "systemctl status tswarmd")]],
    );
  }
  if (isHostSilent(node) || results.some(({ outcome }) => outcome !== ProbeOutcome.PROBE_FAILED)) return;
  throw new DetailedError(
    `cannot confirm that the host of ${name} is off, because no other node could send it a test packet; nothing was changed`,
    replies.flatMap((reply) => ("problem" in reply ? reply.problem : (reply.answer.results[0]?.found ?? []))),
    [["To see what is wrong with the other nodes", "tsctl why"]],
  );
}
