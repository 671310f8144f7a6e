/** Follows the clients of published ports through the nodes, for `net check CLIENT PORT` and for `net inspect`. */
import type { Node, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { PortConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { NodeObservation } from "../../../api/generated/tswarm/v1/link.js";
import { type FollowClientResponse, NetworkProbeService } from "../../../api/generated/tswarm/v1/probe.js";
import { type Missing, orMissing } from "../../../diagnosis/missing-evidence.js";
import type { Finding } from "../../../model/findings/finding.js";
import { isDockerNode } from "../../../model/labels/node-labels.js";
import { type PortRange, portRanges } from "../../../model/ports/port-ranges.js";
import type { Connection } from "../../../operations/connection.js";
import { askEachNode } from "../../../operations/nodes/ask-each-node.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { askForReports } from "../../../operations/snapshot/node-reports.js";
import { observeKernels } from "../cluster-facts.js";
import { runningTasks } from "../path/plan.js";
import { sampleTasks } from "../path/sample-tasks.js";
import { visitsOfAnyClient } from "./any-client.js";
import { type ClientQuestion, entrancesOf, requestOf, type Visit, withoutPort } from "./plan.js";
import { clientSteps } from "./steps.js";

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

/**
 * Follows an outside client to each published port of some services: one that the service's list allows, and no ban
 * names. The services share one sample of their tasks, since each sample costs a node a thread.
 * @param snapshot needs the nodes, networks, services and tasks; the nodes are asked for their reports if it has none
 * @param timeoutMs for each node
 * @param kernels their state for the services, which names the rule that blocks a tunnel, and shows drift
 * @returns the ports by the ids of their services
 */
export async function followPorts(
  connection: Connection,
  snapshot: ClusterSnapshot,
  services: readonly Service[],
  timeoutMs: number = CALL_TIMEOUT_MS,
  kernels?: Promise<readonly NodeObservation[]>,
): Promise<ReadonlyMap<string, readonly PortWays[]>> {
  const ports = services
    .flatMap((service) => portRanges(service.endpoint?.ports ?? []).map((port) => ({ service, port })))
    .map((one) => ({ ...one, visits: visitsOfAnyClient(snapshot, one.service, one.port) }))
    .filter(({ visits }) => visits.length > 0);
  const visits = ports.map((one) => one.visits);
  const followed = await follow(connection, snapshot, visits, timeoutMs, kernels);
  const waysOf = (service: Service): readonly PortWays[] =>
    ports.flatMap((one, at) => (one.service === service ? { port: one.port, ...followed[at]! } : []));
  return new Map(services.map((service) => [service.id, waysOf(service)]));
}

/** @throws CommandError if the question names no port or node of the cluster */
export async function followClient(
  connection: Connection,
  snapshot: ClusterSnapshot,
  question: ClientQuestion,
  timeoutMs: number = CALL_TIMEOUT_MS,
): Promise<Ways> {
  const visits = entrancesOf(snapshot, question).map((entrance) => ({ question, entrance }));
  const kernels = observeKernels(connection, visits[0]!.entrance.service.id).then((one) =>
    "nodes" in one ? one.nodes : [],
  );
  return (await follow(connection, snapshot, [visits], timeoutMs, kernels))[0]!;
}

/** @param ports the visits of each */
async function follow(
  connection: Connection,
  facts: ClusterSnapshot,
  ports: readonly (readonly Visit[])[],
  timeoutMs: number,
  kernels: Promise<readonly NodeObservation[]> = Promise.resolve([]),
): Promise<readonly Ways[]> {
  const open = new Set(ports.flat().filter(({ entrance }) => !withoutPort(entrance)));
  const entrances = [...open].map(({ entrance }) => entrance);
  const ofMesh = new Set(entrances.flatMap(({ service, task }) => (task ? [] : service)));
  const tasks = [
    ...new Set([
      ...[...ofMesh].flatMap((one) => runningTasks(facts, one)),
      ...entrances.flatMap(({ task }) => task ?? []),
    ]),
  ];
  const nodes = new Set([
    ...entrances.map(({ node }) => node),
    ...tasks.flatMap(({ nodeId }) => facts.nodes.get(nodeId) ?? []),
  ]);
  const [answers, samples, reports, observations] = await Promise.all([
    askNodes(connection, [...open], timeoutMs),
    sampleTasks(connection, facts, tasks, { timeoutMs }),
    facts.reports.size > 0 ? facts.reports : askForReports(connection, nodes),
    kernels,
  ]);
  const snapshot = { ...facts, reports };
  return ports.map((all) => {
    const isShown = all.some((one) => open.has(one)) ? (one: Visit) => open.has(one) : () => true;
    const ways = all.filter(isShown).map((visit) => {
      const { question, entrance } = visit;
      const answer = answers.get(visit) ?? { missing: "" };
      return {
        node: entrance.node,
        steps: clientSteps(snapshot, question, entrance, answer, { samples, observations }),
      };
    });
    return { ways, unpublished: all.filter((one) => !isShown(one)).map(({ entrance }) => entrance.node) };
  });
}

/** Each question makes a node read its firewall, so it gets one at a time. One that is late gets no further ones. */
async function askNodes(connection: Connection, visits: readonly Visit[], timeoutMs: number) {
  const answers = new Map<Visit, FollowClientResponse | Missing>();
  const byNode = Map.groupBy(visits, ({ entrance }) => entrance.node.id);
  const nodes = [...byNode.values()].map(([visit]) => visit!.entrance.node);
  const replies = await askEachNode(nodes, async (node) => {
    let silence = isDockerNode(node.description) ? { missing: "Docker does not report on its host" } : undefined;
    for (const visit of byNode.get(node.id)!) {
      const request = requestOf(visit.question, visit.entrance);
      const askedMs = performance.now();
      const answer =
        silence ?? (await orMissing(connection.call(NetworkProbeService.followClient, request, timeoutMs)));
      if ("missing" in answer && performance.now() - askedMs > timeoutMs / 2) silence = answer;
      answers.set(visit, answer);
    }
  });
  for (const reply of replies) {
    if ("problem" in reply)
      for (const visit of byNode.get(reply.location.nodeId)!) answers.set(visit, { missing: reply.problem });
  }
  return answers;
}
