/** The list of nodes, and the view of one. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { shownTaskName } from "../../diagnosis/wording.js";
import { ENGINE_LABEL, isDockerNode, LOAD_BALANCER_LABEL } from "../../model/labels/node-labels.js";
import { visitorAddress } from "../../model/network/visitor-address.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import { NANO } from "../../model/text/amount.js";
import { capital, formatEnum } from "../../model/text/format.js";
import { byName, createdMs } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { heldBy } from "../../operations/volumes/volume-states.js";
import type { Route } from "../protocol.js";
import { diagnosisPart } from "./diagnosis.js";
import { eventsPart } from "./history.js";
import { nodeReference, type Reference, routeNode } from "./objects.js";
import { mapPage, type Page, pageOf, searchOf } from "./paging.js";
import { type Assessment, assess, type ProblemRow, problemRowsOf } from "./problems.js";
import { isRunning, nodeSilentSinceMs, type TaskRow, taskRow, taskStatus } from "./task-rows.js";
import { needsAttention, type Status } from "./tone.js";
import { usagePart } from "./usage.js";
import { graphsPart, sparklinesPart } from "./usage-graphs.js";
import type { Part, View } from "./view.js";

const MAX_VOLUMES = 20;

/** How much of a node's processors or memory its tasks have reserved. */
export interface Reservation {
  readonly reserved: number;
  readonly total: number;
}

export interface NodeRow extends Reference {
  readonly status: Status;
  /** The summary of the node's worst problem. */
  readonly problem: string;
  readonly silentSinceMs: number | undefined;
  readonly role: string;
  readonly address: string;
  readonly runningTasks: number;
  readonly cpus: Reservation;
  readonly memoryBytes: Reservation;
}

export interface NodesData {
  readonly page: Page<NodeRow>;
  readonly total: number;
  readonly ready: number;
}

export interface NodeData extends NodeRow {
  readonly problems: readonly ProblemRow[];
  readonly availability: string;
  readonly platform: string;
  /** Empty while it is unknown. */
  readonly publicAddress: string;
  readonly agent: string;
  readonly engine: string;
  readonly loadBalancer: string;
  readonly labels: readonly string[];
  readonly volumes: readonly string[];
  readonly joinedMs: number;
}

/** Returns the node's own worst problem: that a service fails there is the service's. */
function problemOf({ problemsById }: Assessment, { id }: Node) {
  return problemsById.get(id)?.find(({ subject }) => subject.id === id || subject.kind === "cluster");
}

function statusOf(assessment: Assessment, node: Node): Status {
  const { state = NodeState.UNKNOWN } = node.status ?? {};
  if (state !== NodeState.READY) {
    return { tone: state === NodeState.DOWN ? "error" : "warning", text: capital(formatEnum(NodeState, state)) };
  }
  const problem = problemOf(assessment, node);
  if (problem) return { tone: problem.severity, text: "Degraded" };
  if (node.spec?.availability === Availability.DRAIN) return { tone: "idle", text: "Drained" };
  return node.spec?.availability === Availability.PAUSE
    ? { tone: "idle", text: "Paused" }
    : { tone: "ok", text: "Ready" };
}

function roleOf({ managerStatus }: Node): string {
  if (!managerStatus) return "Worker";
  if (managerStatus.reachability === Reachability.UNREACHABLE) return "Manager, unreachable";
  return managerStatus.leader ? "Leader" : "Manager";
}

function labelsOf({ spec }: Node): readonly string[] {
  return Object.entries(spec?.annotations?.labels ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .sort(byName);
}

function nodeRow(assessment: Assessment, node: Node): NodeRow {
  const { snapshot } = assessment;
  const tasks = (snapshot.tasksByNode.get(node.id) ?? []).filter((task) => task.serviceId !== "" && !hasEnded(task));
  const reservation = (key: "nanoCpus" | "memoryBytes", unit: number): Reservation => ({
    reserved: tasks.reduce((sum, { spec }) => sum + (spec?.resources?.reservations?.[key] ?? 0), 0) / unit,
    total: (node.description?.resources?.[key] ?? 0) / unit,
  });
  return {
    ...nodeReference(snapshot, node.id),
    status: statusOf(assessment, node),
    problem: (snapshot.leaderless && node.status?.message) || (problemOf(assessment, node)?.summary ?? ""),
    silentSinceMs: nodeSilentSinceMs(snapshot, node.id),
    role: roleOf(node),
    address: node.status?.addr ?? "",
    runningTasks: tasks.filter((task) => isRunning(snapshot, task)).length,
    cpus: reservation("nanoCpus", NANO),
    memoryBytes: reservation("memoryBytes", 1),
  };
}

/** Lists the nodes: first those in trouble, then the managers. */
export function nodesData(assessment: Assessment, route: Route): NodesData {
  const { snapshot } = assessment;
  const matches = searchOf(route);
  const all = [...snapshot.nodes.values()];
  const found = all
    .map((node) => ({ node, name: nodeReference(snapshot, node.id).name, status: statusOf(assessment, node) }))
    .filter(({ node, name, status }) =>
      matches(() => [name, status.text, roleOf(node), node.status?.addr ?? "", ...labelsOf(node)]),
    )
    .sort(
      (a, b) =>
        Number(needsAttention(b.status.tone)) - Number(needsAttention(a.status.tone)) ||
        Number(!a.node.managerStatus) - Number(!b.node.managerStatus) ||
        byName(a.name, b.name),
    );
  return {
    page: mapPage(pageOf(found, route), ({ node }) => nodeRow(assessment, node)),
    total: all.length,
    ready: all.filter(({ status }) => status?.state === NodeState.READY).length,
  };
}

export function nodeData(assessment: Assessment, node: Node): NodeData {
  const { description } = node;
  const { labels = {}, engineVersion = "" } = description?.engine ?? {};
  const { pins } = assessment.snapshot;
  const volumes = pins ? heldBy(node.id, pins).map(({ name }) => name) : [];
  return {
    ...nodeRow(assessment, node),
    problems: problemRowsOf(assessment, node.id),
    availability: formatEnum(Availability, node.spec?.availability),
    platform: description?.platform ? `${description.platform.os}/${description.platform.architecture}` : "",
    publicAddress: visitorAddress(node) ?? "",
    agent: engineVersion && `${isDockerNode(description) ? "Docker" : "tswarm"} ${engineVersion}`,
    engine: labels[ENGINE_LABEL] ?? "",
    loadBalancer: labels[LOAD_BALANCER_LABEL] ?? "",
    labels: labelsOf(node),
    volumes: volumes.length > MAX_VOLUMES ? [...volumes.slice(0, MAX_VOLUMES), "…"] : volumes,
    joinedMs: createdMs(node),
  };
}

/** Lists the tasks that run on a node or should, those in trouble first; with `show=ended`, those that have ended, the newest first. */
export function nodeTaskRows(snapshot: ClusterSnapshot, { id }: Node, route: Route): Page<TaskRow> {
  const matches = searchOf(route);
  const wantsEnded = route.show === "ended";
  const isShown = (task: Task) => task.serviceId !== "" && (hasEnded(task) && !isWanted(task)) === wantsEnded;
  const found = (snapshot.tasksByNode.get(id) ?? [])
    .filter(isShown)
    .map((task) => ({ task, name: shownTaskName(snapshot, task), status: taskStatus(snapshot, task) }))
    .filter(({ name, status }) => matches(() => [name, status.text]))
    .sort((a, b) =>
      wantsEnded
        ? createdMs(b.task) - createdMs(a.task)
        : Number(needsAttention(b.status.tone)) - Number(needsAttention(a.status.tone)) || byName(a.name, b.name),
    );
  return mapPage(pageOf(found, route), ({ task }) => taskRow(snapshot, task));
}

export const nodesView: View = (route) => ({
  nodes: { compute: (context) => nodesData(assess(context), route) },
  sparklines: sparklinesPart("node", (context) => nodesData(assess(context), route).page),
});

function tabPart(route: Route): Readonly<Record<string, Part>> {
  switch (route.tab) {
    case "history":
      return { events: eventsPart(route, { nodeId: route.id ?? "" }) };
    case "usage":
      return { graphs: graphsPart("node") };
    case "why":
      return { diagnosis: diagnosisPart("node") };
    case "details":
      return {};
    default:
      return {
        tasks: { compute: (context) => nodeTaskRows(context.snapshot(), routeNode(context), route) },
        usage: usagePart((context) => context.snapshot().tasksByNode.get(routeNode(context).id) ?? []),
      };
  }
}

export const nodeView: View = (route) => ({
  node: { compute: (context) => nodeData(assess(context), routeNode(context)) },
  ...tabPart(route),
});
