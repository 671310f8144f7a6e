/** Asks the nodes what their hosts and tasks use, and adds that up by service. */
import {
  type DiskSpace,
  type UsageGraph,
  UsageHistoryRequest,
  type UsageHistoryResponse,
  UsageHistoryService,
} from "../../api/generated/tswarm/v1/usage.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { fullestPercent } from "../../model/nodes/usage-history.js";
import { resourceLimits } from "../../model/task-limits.js";
import { NANO } from "../../model/text/amount.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { askReportingNodes } from "../../operations/snapshot/node-reports.js";
import type { Target } from "../explain/explanation.js";
import { hostOf, readable, shownTaskName } from "../wording.js";
import { limitNotes, type MeasuredTask, measuredTasks, sumOf } from "./limit-notes.js";

export interface Amount {
  readonly used: number;
  /** What a host has, or what the tasks may use together; null if one of them has no limit. */
  readonly limit: number | null;
  /** The averages of equal steps of the last hour, with the newest last; null where there is no sample. */
  readonly history: readonly (number | null)[];
}

export interface UsageRow {
  readonly id: string;
  readonly name: string;
  /** In percent of one CPU. */
  readonly cpuPercent: Amount;
  readonly memoryBytes: Amount;
}

export interface NodeUsage extends UsageRow {
  /** Of the fullest of `disks`; null if none is known. */
  readonly diskPercent: Amount | null;
  readonly disks: readonly DiskSpace[];
}

/** The usage of a task, or of all running tasks of a service. */
export interface WorkloadUsage extends UsageRow {
  readonly runningTasks: number;
  readonly oomKills: number;
  readonly refusedForks: number;
  /** Of the task that is throttled most. */
  readonly throttledPercent: number;
}

export interface TaskUsage extends WorkloadUsage {
  readonly serviceId: string;
  readonly nodeId: string;
  readonly node: string;
  readonly notes: readonly string[];
}

export interface ClusterUsage {
  readonly nodes: readonly NodeUsage[];
  readonly services: readonly WorkloadUsage[];
  readonly tasks: readonly TaskUsage[];
  /** The nodes whose share is missing, wholly or in part. */
  readonly unanswered: readonly { readonly nodeId: string; readonly node: string; readonly reason: string }[];
}

export type GraphSteps = Partial<Pick<UsageHistoryRequest, "hostSteps" | "serviceSteps" | "taskSteps">>;
export type UsageReply = UsageHistoryResponse | { readonly problem: string };

/** @param target undefined for the whole cluster. For a service all nodes are asked, since any may have run it in the last hour */
export async function askForUsage(
  connection: Connection,
  snapshot: ClusterSnapshot,
  target: Target | undefined,
  steps: GraphSteps,
  timeoutMs?: number,
): Promise<ClusterUsage> {
  const { kind, id = "" } = target ?? {};
  const onlyNodeId = kind === "node" ? id : snapshot.tasks.get(id)?.nodeId;
  const nodes = [...snapshot.nodes.values()].filter((node) => (onlyNodeId ?? node.id) === node.id);
  const request = UsageHistoryRequest.fromPartial({ ...steps, onlyId: kind === "node" ? "" : id });
  const call = (nodeId: string, limitMs: number) =>
    connection.call(UsageHistoryService.get, { ...request, nodeId }, limitMs);
  const replies = await askReportingNodes(connection, nodes, call, timeoutMs);
  return clusterUsage(
    snapshot,
    nodes.map((node) => [node.id, replies.get(node.id) ?? { problem: "down" }]),
    steps,
  );
}

/** Joins the replies of nodes. This function is pure. */
export function clusterUsage(
  snapshot: ClusterSnapshot,
  replies: readonly (readonly [nodeId: string, UsageReply])[],
  { hostSteps = 0, serviceSteps = 0, taskSteps = 0 }: GraphSteps,
): ClusterUsage {
  const answers = replies.flatMap(([nodeId, reply]) => ("problem" in reply ? [] : { nodeId, ...reply }));
  const measured = answers.flatMap(({ nodeId, tasks }) => measuredTasks(snapshot, nodeId, tasks));
  const byService = Map.groupBy(measured, ({ task }) => task.serviceId);
  const byTask = Map.groupBy(measured, ({ taskId }) => taskId);
  const graphsOf = new Map<string, UsageGraph[]>();
  for (const [id, graph] of answers.flatMap(({ serviceGraphs }) => Object.entries(serviceGraphs)))
    getOrAdd(graphsOf, id, () => []).push(graph);
  return {
    nodes: answers.flatMap(
      (answer) => nodeUsage(answer.nodeId, hostOf(snapshot, answer.nodeId), answer, hostSteps) ?? [],
    ),
    services: [...snapshot.services].flatMap(([id, service]) =>
      byService.has(id) || graphsOf.has(id)
        ? { id, name: serviceName(service), ...added(byService.get(id) ?? [], graphsOf.get(id) ?? [], serviceSteps) }
        : [],
    ),
    tasks: answers.flatMap(({ nodeId, taskGraphs }) =>
      (snapshot.tasksByNode.get(nodeId) ?? []).flatMap((task) => {
        const { id, serviceId } = task;
        const own = byTask.get(id) ?? [];
        const graph = taskGraphs[id];
        if (own.length === 0 && !graph) return [];
        const names = { id, name: shownTaskName(snapshot, task), serviceId, nodeId, node: hostOf(snapshot, nodeId) };
        return { ...names, ...added(own, [graph], taskSteps), notes: own.flatMap(limitNotes) };
      }),
    ),
    unanswered: replies.flatMap(([nodeId, reply]) => {
      const reason =
        "problem" in reply ? reply.problem : (reply.unchecked[0] ?? (!reply.host && "its agent has only just started"));
      return reason ? { nodeId, node: hostOf(snapshot, nodeId), reason: readable(snapshot, reason) } : [];
    }),
  };
}

/** Returns one line for each reason why nodes are missing. */
export function gapLines({ unanswered }: ClusterUsage): readonly string[] {
  return [...Map.groupBy(unanswered, ({ reason }) => reason)].map(
    ([reason, nodes]) => `figures are missing from ${nameList(nodes.map(({ node }) => node))}: ${reason}`,
  );
}

function nodeUsage(
  id: string,
  name: string,
  { host, hostGraph, disks }: UsageHistoryResponse,
  steps: number,
): NodeUsage | undefined {
  if (!host) return undefined;
  const fullest = fullestPercent(disks);
  return {
    id,
    name,
    disks,
    cpuPercent: amount("cpuPercent", host.cpuPercent, 100 * host.cpus, [hostGraph], steps),
    memoryBytes: amount("memoryBytes", host.memoryBytes, host.totalMemoryBytes, [hostGraph], steps),
    diskPercent: fullest === undefined ? null : amount("diskPercent", fullest, 100, [hostGraph], steps),
  };
}

type Graphs = readonly (UsageGraph | undefined)[];

function added(tasks: readonly MeasuredTask[], graphs: Graphs, steps: number): Omit<WorkloadUsage, "id" | "name"> {
  const limits = tasks.map(({ task }) => resourceLimits(task.spec));
  const limit = (key: "nanoCpus" | "memoryBytes") =>
    limits.every((one) => one[key] > 0) ? sumOf(limits, (one) => one[key]) : 0;
  const total = (key: "cpuPercent" | "memoryBytes" | "oomKills" | "refusedForks") => sumOf(tasks, (one) => one[key]);
  return {
    runningTasks: tasks.length,
    cpuPercent: amount("cpuPercent", total("cpuPercent"), (100 * limit("nanoCpus")) / NANO, graphs, steps),
    memoryBytes: amount("memoryBytes", total("memoryBytes"), limit("memoryBytes"), graphs, steps),
    oomKills: total("oomKills"),
    refusedForks: total("refusedForks"),
    throttledPercent: Math.round(tasks.reduce((most, one) => Math.max(most, one.throttledPercent), 0)),
  };
}

function amount(key: keyof UsageGraph, used: number, limit: number, graphs: Graphs, steps: number): Amount {
  const isValid = (value: number | undefined): value is number => Number.isFinite(value) && value! >= 0;
  const rounded = (value: number) => (key === "memoryBytes" ? Math.round(value) : Math.round(10 * value) / 10);
  const history = Array.from({ length: steps }, (_, step) => {
    const values = graphs.map((graph) => graph?.[key][step]).filter(isValid);
    return values.length > 0 ? rounded(sumOf(values, Number)) : null;
  });
  return { used: isValid(used) ? rounded(used) : 0, limit: (isValid(limit) && limit) || null, history };
}
