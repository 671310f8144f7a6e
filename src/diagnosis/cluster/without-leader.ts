/** Diagnoses a cluster without a leader from what one manager's node sees. All else is called unknown. It is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { humanDuration } from "../../api/time.js";
import { say } from "../../model/findings/finding.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import { counted } from "../../model/text/format.js";
import { nameList } from "../../operations/name-list.js";
import { byName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Leaderless, type SeenState, taskAsSeen } from "../../operations/snapshot/leaderless.js";
import type { Description } from "../explain/description.js";
import { findingOf, type SourceFinding } from "../explain/explanation.js";
import { isDown } from "../facts.js";
import { expiredManagersText } from "../nodes/expired-nodes.js";
import { rejectedManagerText } from "../nodes/failed-handshakes.js";
import { agentCommand } from "../nodes/node-problems.js";
import { type Problem, problemAbout } from "../problem.js";
import { hasRuns } from "../services/slots.js";
import { servicesOfStack } from "../stacks/stacks.js";
import { CLUSTER, hostOf, nodeSubject, onHost, serviceSubject } from "../wording.js";
import { quorumOf } from "./quorum-problems.js";

export type LeaderlessSnapshot = ClusterSnapshot & { readonly leaderless: Leaderless };

export function isLeaderless(snapshot: ClusterSnapshot): snapshot is LeaderlessSnapshot {
  return snapshot.leaderless !== undefined;
}

/** Groups the tasks that should run by what is seen of them. */
export function tasksAsSeen(
  { nodes, leaderless }: LeaderlessSnapshot,
  tasks: readonly Task[] = [],
): ReadonlyMap<SeenState, readonly Task[]> {
  return Map.groupBy(
    tasks.filter((task) => isWanted(task) && !hasEnded(task)),
    (task) => taskAsSeen(task, nodes, leaderless),
  );
}

/** Returns the missing leader with the way out, and then what is seen to be lost. @param preferred the nodes that commands should name */
export function leaderlessProblems(snapshot: LeaderlessSnapshot, preferred: readonly Node[] = []): readonly Problem[] {
  const noLeader = leaderProblem(snapshot, preferred);
  const down = [...snapshot.nodes.values()].filter(isDown);
  const seen = (service: Service) => tasksAsSeen(snapshot, snapshot.tasksByService.get(service.id));
  const services = [...snapshot.services.values()].filter(
    (one) => !hasRuns(one) && (seen(one).has("unreachable") || seen(one).has("not running")),
  );
  if (down.length + services.length === 0) return [noLeader];
  const hurt = services.map(serviceSubject).sort((a, b) => byName(a.name, b.name));
  const lost = services
    .filter((one) => !seen(one).has("running") && !seen(one).has("unknown"))
    .map((one) => serviceSubject(one).name);
  const summary = [
    down.length > 0 && `${hostsOf(snapshot, down)} cannot be reached from ${observerOf(snapshot)}`,
    hurt.length > 0 &&
      `${hurt.length === 1 ? "service" : "services"} ${nameList(hurt.map(({ name }) => name))} ${hurt.length === 1 ? "is" : "are"} missing replicas`,
  ];
  // The suggested command has only the address of the node.
  const address = down.length === 1 && down[0]!.status?.addr ? ` (${down[0]!.status.addr})` : "";
  const silence =
    snapshot.leaderless.handshakeFault === undefined
      ? `${hostsOf(snapshot, down)}${address} ${down.length === 1 ? "is" : "are"} switched off, or cut off from the network`
      : "no node can connect to this manager while its TLS handshakes fail";
  const cause = [
    down.length > 0 && silence,
    lost.length > 0 && `no task of ${nameList(lost.sort(byName))} can be reached`,
    "no task is replaced while the managers have no leader",
  ];
  const texts = { summary: summary.filter(Boolean).join(", and "), cause: cause.filter(Boolean).join("; ") };
  const command = down[0] ? agentCommand(preferred.find(isDown) ?? down[0]) : noLeader.command;
  return [
    noLeader,
    {
      ...noLeader,
      ...texts,
      kind: "unreachable-without-leader",
      key: "cluster/unreachable",
      command,
      affected: [...down.map(nodeSubject), ...hurt],
    },
  ];
}

function leaderProblem(snapshot: LeaderlessSnapshot, preferred: readonly Node[]): Problem {
  const { managers, unreachable, spare } = quorumOf(snapshot);
  const observer = observerOf(snapshot);
  const needed = `${Math.floor(managers.length / 2) + 1} of the ${counted(managers.length, "manager")} must reach each other`;
  const silent =
    unreachable.length > 0
      ? `, and ${observer} gets no answer from the ${unreachable.length === 1 ? "manager" : "managers"} on ${hostsOf(snapshot, unreachable)}`
      : "";
  // A manager whose host is not seen to be down is the easiest to bring back.
  const first =
    unreachable.find((node) => !isDown(node)) ?? unreachable.find((node) => preferred.includes(node)) ?? unreachable[0];
  const wayOut =
    spare >= 0 && snapshot.leaderless.nodeId !== ""
      ? "enough managers answer, so they should elect a leader soon; if they do not, look for a slow or full disk in their logs"
      : `start, unlock or reconnect the missing managers, and the cluster recovers by itself; if a new cluster has been forced or restored on another host, start none of them, because that can make a second cluster with the same identity; if only ${observer} is cut off, the other managers may still have a leader; only if the missing managers are lost for good, run "tsctl init --force-new-cluster" on one remaining manager; any changes that the remaining manager has not received are then lost, and the other managers must never start again with their old state`;
  const ofCertificates =
    rejectedManagerText(snapshot, snapshot.leaderless) ?? expiredManagersText(snapshot, snapshot.leaderless);
  return {
    ...problemAbout("no-leader", CLUSTER, "quorum"),
    severity: "error",
    affected: unreachable.map(nodeSubject),
    summary: `the managers have had no leader for at least ${humanDuration(Math.max(1000, snapshot.leaderless.forMs))}`,
    cause: `${needed}${silent}; tasks keep running, but nothing can be changed; ${ofCertificates ?? wayOut}`,
    command: !first
      ? "tsctl debug raft"
      : isDown(first) || isDockerNode(first.description)
        ? agentCommand(first)
        : onHost(first, "tsctl debug raft"),
  };
}

export function describeLeaderless(snapshot: LeaderlessSnapshot, { subject, historyOf }: Description): Description {
  const { kind, id } = subject;
  const node = snapshot.nodes.get(id);
  const task = snapshot.tasks.get(id);
  const ids = kind === "stack" ? servicesOfStack(snapshot, id).map((service) => service.id) : [task?.nodeId ?? id];
  const tasks = task
    ? [task]
    : ids.flatMap((one) => (node ? snapshot.tasksByNode : snapshot.tasksByService).get(one) ?? []);
  const seen = tasksAsSeen(snapshot, tasks);
  const nodes = node
    ? [node]
    : [...new Set([...seen.values()].flat().flatMap(({ nodeId }) => snapshot.nodes.get(nodeId) ?? []))];
  const concerns = ({ affected = [] }: Problem) => kind === "host" || affected.some((one) => ids.includes(one.id));
  return {
    subject,
    historyOf,
    isChanging: false,
    summary: node ? nodeText(snapshot, node) : tasksText(seen) || "its state is unknown without a leader",
    problems: leaderlessProblems(snapshot, nodes).filter((problem, at) => at === 0 || concerns(problem)),
    findings: seenFindings(snapshot, nodes, tasks),
  };
}

/** Says what is seen of some nodes, with one line for those that are alike, and of their tasks. */
export function seenFindings(
  snapshot: LeaderlessSnapshot,
  nodes: readonly Node[],
  tasks: readonly Task[],
): readonly SourceFinding[] {
  return [...Map.groupBy(nodes, (node) => nodeText(snapshot, node))].map(([state, alike]) => {
    const ids = new Set(alike.map(({ id }) => id));
    const seen = tasksAsSeen(
      snapshot,
      tasks.filter(({ nodeId }) => ids.has(nodeId)),
    );
    const message = say`${hostsOf(snapshot, alike)}: ${state}${seen.size > 0 ? `; ${tasksText(seen)}` : ""}`;
    const isWrong = alike[0]!.status?.state !== NodeState.READY || seen.has("not running");
    return findingOf("gossip", "seen", message, isWrong);
  });
}

/** Names the node whose view this is. */
export function observerOf(snapshot: LeaderlessSnapshot): string {
  return hostOf(snapshot, snapshot.leaderless.nodeId) || "this manager";
}

function nodeText({ leaderless }: LeaderlessSnapshot, node: Node): string {
  if (node.status?.state === NodeState.READY) return node.id === leaderless.nodeId ? "alive" : "alive by gossip";
  return `${isDown(node) ? "unreachable" : "unknown"} (${node.status?.message})`;
}

function tasksText(seen: ReadonlyMap<SeenState, readonly Task[]>): string {
  return [...seen.keys()]
    .sort()
    .map((state) => `${counted(seen.get(state)!.length, "task")} ${state}`)
    .join(", ");
}

function hostsOf(snapshot: ClusterSnapshot, nodes: readonly Node[]): string {
  return nameList(nodes.map(({ id }) => hostOf(snapshot, id)).sort(byName));
}
