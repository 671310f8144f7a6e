/** Follows the clients of published ports through the nodes, for `net check CLIENT PORT` and for `net inspect`. */
import type { Node, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { PortConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { NetworkProbeService } from "../../../api/generated/tswarm/v1/probe.js";
import { orMissing } from "../../../diagnosis/missing-evidence.js";
import type { Finding } from "../../../model/findings/finding.js";
import { isDockerNode } from "../../../model/labels/node-labels.js";
import { transportPort } from "../../../model/network/list-ports.js";
import { type PortRange, portRanges } from "../../../model/ports/port-ranges.js";
import type { Connection } from "../../../operations/connection.js";
import { askEachNode } from "../../../operations/nodes/ask-each-node.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { type ClientQuestion, entrancesOf, requestOf } from "./plan.js";
import { clientSteps, withoutPort } from "./steps.js";

/** The way of a client that calls one node. It works if `isReached(steps)`, and fails if the last step `isFailed`. */
export interface NodeWay {
  readonly node: Node;
  readonly steps: readonly Finding[];
}

export interface Ways {
  /** In the order of the nodes' names. */
  readonly ways: readonly NodeWay[];
  /** The nodes that are not meant to have the port. If no node has it, their ways say why instead. */
  readonly unpublished: readonly Node[];
}

export interface PortWays extends Ways {
  /** The first port of a range stands for the others. */
  readonly port: PortRange<PortConfig>;
}

/** Reading a firewall with a long list of bans takes seconds. */
const CALL_TIMEOUT_MS = 10_000;
const STRANGER = "198.41.0.4";

/**
 * Follows an outside client that no list or ban names to each published port of a service.
 * @param snapshot needs the nodes, networks, services and tasks
 * @param timeoutMs for each node
 */
export function followPorts(
  connection: Connection,
  snapshot: ClusterSnapshot,
  service: Service,
  timeoutMs?: number,
): Promise<readonly PortWays[]> {
  const ports = portRanges(service.endpoint?.ports ?? []).filter(({ publishedPort }) => publishedPort > 0);
  return Promise.all(
    ports.map(async (port) => {
      const question = { client: STRANGER, port: transportPort(port), host: "" };
      return { port, ...(await followClient(connection, snapshot, question, timeoutMs)) };
    }),
  );
}

/** @throws CommandError if the question names no port or node of the cluster */
export async function followClient(
  connection: Connection,
  snapshot: ClusterSnapshot,
  question: ClientQuestion,
  timeoutMs: number = CALL_TIMEOUT_MS,
): Promise<Ways> {
  const all = entrancesOf(snapshot, question);
  const open = all.filter((one) => !withoutPort(one));
  const byNode = new Map(open.map((one) => [one.node, one]));
  const replies = await askEachNode([...byNode.keys()], async (node) => {
    if (isDockerNode(node.description)) return { missing: "Docker does not report on its host" };
    const request = requestOf(question, byNode.get(node)!);
    return orMissing(connection.call(NetworkProbeService.followClient, request, timeoutMs));
  });
  const answers = new Map(
    replies.map((one) => [one.location.nodeId, "answer" in one ? one.answer : { missing: one.problem }]),
  );
  const shown = open.length > 0 ? open : all;
  const ways = shown.map((entrance) => ({
    node: entrance.node,
    steps: clientSteps(snapshot, question, entrance, answers.get(entrance.node.id) ?? { missing: "" }),
  }));
  return { ways, unpublished: all.filter((one) => !shown.includes(one)).map(({ node }) => node) };
}
