/**
 * Finds the problems of nodes that their status and labels show, such as being down or lacking an engine. This module
 * is pure.
 */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { clusterImagesOf } from "../../model/images/cluster-images.js";
import {
  dataPathAddress,
  ENGINE_LABEL,
  IMAGE_PROBLEM_LABEL,
  isDockerNode,
  LOAD_BALANCER_PROBLEM_LABEL,
  TUNNEL_ADDRESS_LABEL,
} from "../../model/labels/node-labels.js";
import { isPublicAddress } from "../../model/network/public-address.js";
import { faultyDisksOf } from "../../model/nodes/disk-faults.js";
import { pathNotesOf, readNodeNotes } from "../../model/status/node-notes.js";
import { engineProblemKind } from "../../model/status/sentence-facts.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { containerOf } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { nodeName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { AT_RISK, quorumOf } from "../cluster/quorum-problems.js";
import { engineProblem, isDown, nodeLabel } from "../facts.js";
import { routesOf, servicesOf } from "../ingress/routes.js";
import type { KindAfter, Problem, Subject } from "../problem.js";
import { INSPECT_INGRESS, nodeArgument, nodeSubject, onHost, readable, serviceSubject, tsctl } from "../wording.js";
import { cutOffCause } from "./cut-off-by-mtu.js";
import { expiryNote } from "./expired-nodes.js";
import { handshakeCause } from "./failed-handshakes.js";
import { isNeeded, lostHostAdvice } from "./lost-host.js";
import { diskProblem, networkProblems } from "./node-remarks.js";
import { outdatedProblem } from "./outdated-nodes.js";
import { droppedManagerAdvice, type HostAdvice } from "./recovered-nodes.js";
import { rejoinedCause } from "./rejoined-host.js";

type NodeFault = KindAfter<"node-">;

/** How long a node may look for a manager, as it does when it joins and after an election. */
const SILENCE_GRACE_MS = 15_000;

/** Says how a node that does not answer comes back. */
export function hostAdvice(snapshot: ClusterSnapshot, node: Node): HostAdvice {
  const text = isDown(node) ? "; if the host is off, start it first" : "";
  return droppedManagerAdvice(snapshot, node) ?? { text, command: agentCommand(node) };
}

/** Returns the command that shows whether a node's agent runs. */
export function agentCommand(node: Node): string {
  return onHost(node, `systemctl status ${isDockerNode(node.description) ? "docker" : "tswarmd"}`);
}

/** Returns a function that lists the problems of a node. */
export function nodeDiagnosis(snapshot: ClusterSnapshot, nowMs: number): (node: Node) => readonly Problem[] {
  const clashes = networkProblems([...snapshot.networks.values()]);
  const runsContainers = [...snapshot.services.values()].some(({ spec }) => containerOf(spec?.task));
  const quorum = quorumOf(snapshot);
  const { proxies, all: routes } = routesOf(snapshot);
  const hasProxy = servingProxies(snapshot) > 0;
  const clusterFamily = usualFamily([...snapshot.nodes.values()]);
  return (node) => {
    const found: Problem[] = [];
    const add = (fault: NodeFault, summary: string, cause: string, command: string, more?: Partial<Problem>) => {
      const about = { key: `node/${node.id}/${fault}`, subject: nodeSubject(node) };
      const texts = { summary, cause: readable(snapshot, cause), command };
      found.push({ ...about, kind: `node-${fault}`, severity: "warning", ...texts, ...more });
    };
    const { state = NodeState.UNKNOWN, message = "" } = node.status ?? {};
    const sinceMs = timestampMs(node.meta?.updatedAt) || undefined;
    const isUnreachable = quorum.unreachable.includes(node);
    // With several such managers, the quorum is a problem of its own.
    const risk = isUnreachable && quorum.unreachable.length === 1 && quorum.spare === 0 ? `; ${AT_RISK}` : "";
    const isDrained = node.spec?.availability === Availability.DRAIN;
    const rejected = handshakeCause(node, nowMs);
    const handshake = { ...rejected, ...(rejected.cause && { cause: rejected.cause + risk }) };
    const outdated = outdatedProblem(node);
    if (outdated) found.push(outdated);
    // The managers refuse such a node, which explains its state.
    if (outdated && state !== NodeState.READY) return found;
    const host = hostAdvice(snapshot, node);
    if (state === NodeState.DOWN) {
      const cause = `its host is off or cut off from the managers, or its agent has stopped${message && ` (${message})`}`;
      const severity = isDrained ? "warning" : "error";
      const summary = `the node is down${isDrained ? " and drained" : ""}`;
      const more = {
        severity,
        sinceMs,
        ...cutOffCause(snapshot, node),
        ...handshake,
        ...rejoinedCause(snapshot, node),
      } as const;
      const lost = isNeeded(snapshot, node) ? lostHostAdvice(snapshot, node) : undefined;
      const causes = cause + host.text + risk + expiryNote(node, nowMs) + (lost?.text ?? "");
      add("down", summary, causes, lost?.command ?? host.command, more);
      return found;
    }
    if (state !== NodeState.READY) {
      const cause = `tswarmd on that node is not connected to a manager${message && ` (${message})`}${host.text}${risk}${expiryNote(node, nowMs)}`;
      if (rejected.cause || nowMs - (sinceMs ?? 0) >= SILENCE_GRACE_MS)
        add("silent", "the node is not responding", cause, host.command, { sinceMs, ...handshake });
      return found;
    }
    if (isUnreachable) {
      const cause = `the leader gets no answer from ${node.managerStatus?.addr || "it"}, although the node's agent runs${risk}`;
      const unit = isDockerNode(node.description) ? "docker" : "tswarm-manager";
      add("manager", "its manager is unreachable", cause, onHost(node, `systemctl status ${unit}`));
    }
    const paths = pathNotesOf(node);
    if (paths.length > 0) {
      const cause = `${paths.join("; ")}; a firewall probably blocks the tunnel, unless the host has just failed${natAdvice([...snapshot.nodes.values()])}`;
      // The tunnels of a manager that reboots fail before it counts as down.
      const severity = isDrained && isUnreachable ? "warning" : "error";
      const more = { severity, affected: networkedServices(snapshot, node) } as const;
      add("path", "a tunnel to the node is blocked", cause, "tsctl net check", more);
    }
    const family = tunnelFamily(node);
    if (family !== undefined && family !== clusterFamily) {
      const cause = `its tunnels use IPv${family} and those of other nodes IPv${clusterFamily}, so their tasks cannot reach each other; start tswarmd on this node with an IPv${clusterFamily} address as --data-path-addr`;
      const more = { severity: "error", affected: networkedServices(snapshot, node) } as const;
      add("family", "its tunnels use another address family", cause, onHost(node, "ip -brief address"), more);
    }
    const engine = engineProblem(node);
    // A node without an engine may be meant for processes.
    if (engine && (runsContainers || nodeLabel(node, ENGINE_LABEL) !== undefined)) {
      const summary = engineProblemKind(node) === "hangs" ? "its Docker Engine hangs" : "the node runs no containers";
      add("engine", summary, engine, onHost(node, "tsctl doctor"), { affected: stoppingServices(snapshot, node) });
    }
    const refusal = nodeLabel(node, IMAGE_PROBLEM_LABEL);
    if (refusal && !isDrained && [...snapshot.services.values()].some(({ spec }) => clusterImagesOf(spec).length > 0))
      add("images", "the node cannot pull the cluster's images", refusal, onHost(node, "docker info"));
    // A node may notice that the disk of its state is full before it names any disk.
    const disk = faultyDisksOf(node.description).length === 0 && diskProblem(node);
    if (disk)
      add("disk", "the node is short of disk space", disk, tsctl("image prune --node", nodeArgument(snapshot, node)));
    const balancer = nodeLabel(node, LOAD_BALANCER_PROBLEM_LABEL);
    if (balancer)
      add("balancer", "the node does not use the cluster's load balancer", balancer, onHost(node, "tsctl doctor"));
    const [clash] = clashes(node);
    if (clash) add("subnet", "a subnet of the cluster is also in use outside the cluster", clash, "tsctl network ls");
    const proxy = proxies.get(node.id);
    if (proxy?.problem) {
      const outage = hasProxy ? {} : ({ severity: "error", affected: servicesOf(routes).map(serviceSubject) } as const);
      const command = isDockerNode(node.description) ? INSPECT_INGRESS : onHost(node, "tsctl doctor");
      add("proxy", "its HTTPS proxy does not serve the current routes", proxy.problem, command, outage);
    }
    const { kind, text } = readNodeNotes(node.status);
    if (kind === "clone") add("clone", "two hosts claim to be this node", text, tsctl("node inspect", node.id));
    return found;
  };
}

/** Returns the services with a container that the node should stop. Their updates wait for its engine. */
function stoppingServices({ services, tasksByNode }: ClusterSnapshot, { id }: Node): readonly Subject[] {
  const tasks = (tasksByNode.get(id) ?? []).filter(
    (task) => !isWanted(task) && stateOf(task) === TaskState.RUNNING && containerOf(task.spec),
  );
  return [...new Set(tasks.flatMap(({ serviceId }) => services.get(serviceId) ?? []))].map(serviceSubject);
}

/** Names the other likely cause where some tunnels have public addresses and some have not. */
function natAdvice(nodes: readonly Node[]): string {
  const known = nodes.filter((node) => !isDown(node) && tunnelFamily(node) === 4);
  const inside = known.filter((node) => !isPublicAddress(dataPathAddress(node)));
  if (inside.length === 0 || inside.length === known.length) return "";
  return `; another possible cause is NAT in front of ${nameList(inside.map(nodeName))}; if so, give tswarmd there the public address as --data-path-addr`;
}

function tunnelFamily(node: Node): 4 | 6 | undefined {
  const address = nodeLabel(node, TUNNEL_ADDRESS_LABEL);
  return address ? (address.includes(":") ? 6 : 4) : undefined;
}

/** Returns the family of most tunnels. In a tie it is IPv6, since a node takes that only when it is told to, or has nothing else. */
function usualFamily(nodes: readonly Node[]): 4 | 6 {
  const count = (family: 4 | 6) => nodes.filter((node) => !isDown(node) && tunnelFamily(node) === family).length;
  return count(4) > count(6) ? 4 : 6;
}

/** Counts the proxies that serve the current routes, or are about to. */
export function servingProxies(snapshot: ClusterSnapshot): number {
  const proxies = [...routesOf(snapshot).proxies.values()];
  return proxies.filter(({ nodeId, problem }) => problem === "" && !isDown(snapshot.nodes.get(nodeId))).length;
}

/** Returns the services that have a task with a network on the node. */
export function networkedServices({ services, tasksByNode }: ClusterSnapshot, { id }: Node): readonly Subject[] {
  const tasks = (tasksByNode.get(id) ?? []).filter(
    (task) => isWanted(task) && stateOf(task) === TaskState.RUNNING && task.networks.length > 0,
  );
  const ids = new Set(tasks.map(({ serviceId }) => serviceId));
  return [...ids].flatMap((serviceId) => services.get(serviceId) ?? []).map(serviceSubject);
}
