/** Names the cluster's objects in sentences and in commands. This module is pure. */

import { isIP } from "node:net";
import type { Network, Node, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { tsctl } from "../model/text/shell-quote.js";
import { nameList } from "../operations/name-list.js";
import { hostCommand } from "../operations/nodes/host-command.js";
import { networkName, nodeName, serviceName, taskName } from "../operations/objects.js";
import type { ClusterSnapshot } from "../operations/snapshot/cluster-snapshot.js";
import { distinctSubjects, type Problem, type Subject } from "./problem.js";

export const CLUSTER: Subject = { kind: "cluster", id: "", name: "cluster" };

/** More nodes or hosts than this with the same fault are one problem of the cluster. */
export const MAX_ALIKE = 3;
/** The limit on the effects that a problem spells out. */
export const MAX_EFFECTS = 3;
export const INSPECT_INGRESS = "tsctl ingress inspect --pretty";
export const ENABLE_INGRESS = "tsctl ingress enable --email ADDRESS";

/** The limit on a text that a node or a program has written. */
const MAX_TEXT_LENGTH = 600;
/** Matches an id, and the slot's name that precedes it in the full name of a task. */
const ID = /([\w-]+\.(?:\d+|[0-9a-z]{25})\.)?\b([0-9a-z]{25})\b/g;

export function serviceSubject(service: Service): Subject {
  return { kind: "service", id: service.id, name: serviceName(service) };
}

export function nodeSubject(node: Node): Subject {
  return { kind: "node", id: node.id, name: nodeName(node) || node.id };
}

export function networkSubject(network: Network): Subject {
  return { kind: "network", id: network.id, name: networkName(network) };
}

/** For the objects that have no id but their name. */
export function namedSubject(kind: "host" | "volume" | "stack", name: string): Subject {
  return { kind, id: name, name };
}

/** Makes one problem of the cluster of the same fault of many objects. @param fault in words: "nodes are down" */
export function joinProblems(parts: readonly Problem[], key: string, fault: string, first = parts[0]!): Problem {
  const subjects = parts.map(({ subject }) => subject);
  return {
    ...first,
    key,
    parts,
    subject: CLUSTER,
    affected: distinctSubjects([...subjects, ...parts.flatMap(({ affected = [] }) => affected)]),
    summary: `${parts.length} ${fault}: ${nameList(subjects.map(({ name }) => name))}`,
    cause: `${first.subject.name}: ${first.cause}`,
  };
}

/** Adds to a problem those that follow from it. @param textOf words one of them for the cause */
export function withEffects(problem: Problem, effects: readonly Problem[], textOf: (one: Problem) => string): Problem {
  const suffering = effects.flatMap(({ subject, affected = [] }) => (subject.kind === "cluster" ? affected : subject));
  return {
    ...problem,
    severity: effects.some(({ severity }) => severity === "error") ? "error" : problem.severity,
    affected: distinctSubjects([...(problem.affected ?? []), ...suffering]),
    cause: [problem.cause, ...effects.slice(0, MAX_EFFECTS).map(textOf)].join("; "),
  };
}

/** Returns a node's host name; its id when it has none or was removed. */
export function hostOf({ nodes }: ClusterSnapshot, nodeId: string): string {
  const node = nodes.get(nodeId);
  return (node && nodeName(node)) || nodeId;
}

/** Returns a task's name as lists show it: `web.2`, or `agent.host1` in a global service. */
export function shownTaskName(snapshot: ClusterSnapshot, task: Task): string {
  const service = task.serviceAnnotations?.name;
  return service && task.slot === 0 && task.nodeId ? `${service}.${hostOf(snapshot, task.nodeId)}` : taskName(task);
}

export function placedTaskName(snapshot: ClusterSnapshot, task: Task): string {
  return `${shownTaskName(snapshot, task)} on ${hostOf(snapshot, task.nodeId)}`;
}

/** Makes one line of a text of the cluster, with names in place of the ids that are known. */
export function readable(snapshot: ClusterSnapshot, text: string): string {
  const line = text.replace(/\s+/g, " ").trim();
  const named = line.replace(ID, (whole, slotName: string | undefined, id: string) => {
    const task = snapshot.tasks.get(id);
    const service = snapshot.services.get(id);
    const network = snapshot.networks.get(id);
    if (task) return shownTaskName(snapshot, task);
    if (slotName) return whole;
    return service ? serviceName(service) : network ? networkName(network) : hostOf(snapshot, id);
  });
  return named.length > MAX_TEXT_LENGTH ? `${named.slice(0, MAX_TEXT_LENGTH)}…` : named;
}

export { tsctl };

/** Returns the argument that names a node. A node chooses its own host name, which may look like a flag or be that of another node. */
export function nodeArgument({ nodes }: ClusterSnapshot, node: Node): string {
  const name = nodeName(node);
  if (!/^\w[\w.-]*$/.test(name)) return node.id;
  for (const other of nodes.values()) if (other !== node && nodeName(other) === name) return node.id;
  return name;
}

/** Writes a command line that runs a command on a node's host; for a node without a known address, one that shows the node. */
export function onHost(node: Node, command: string): string {
  const address = node.status?.addr ?? "";
  const isKnown = isIP(address) !== 0 && address !== "0.0.0.0";
  return isKnown ? hostCommand(node, address, command) : tsctl("node inspect", node.id);
}
