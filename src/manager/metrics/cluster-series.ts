/** The series of the cluster's services and nodes. The functions only read the store. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { ENGINE_LABEL, ENGINE_PROBLEM_LABEL, engineVersionOf, isDockerNode } from "../../model/labels/node-labels.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import type { Exposition } from "../../model/metrics/exposition.js";
import { isJob } from "../../model/service-spec.js";
import { pathNotesOf } from "../../model/status/node-notes.js";
import { countsAsRunning } from "../../model/updates/awaited-checks.js";
import type { StoreReader } from "../../store/tables.js";
import { finishedSlots, serviceStatus } from "../control/service-status.js";
import { isWanted } from "../task-rules/task-life.js";
import type { TaskCounts } from "./task-counts.js";

const MODES = {
  replicated: "replicated",
  global: "global",
  replicatedJob: "replicated-job",
  globalJob: "global-job",
} as const;

export function addServices(page: Exposition, read: StoreReader, counts: TaskCounts): void {
  const running = runningTasks(read);
  for (const { id, spec, updateStatus, jobStatus } of read.all("service")) {
    const service = spec?.annotations?.name ?? id;
    const stack = spec?.annotations?.labels[STACK_LABEL] ?? "";
    const mode = MODES[spec?.mode?.$case ?? "replicated"];
    page.add("tswarm_service_info", 1, { service, service_id: id, stack, mode });
    const state = updateStatus?.state;
    if (state) page.add("tswarm_service_update_state", 1, { service, state: lowerCase(UpdateState[state]) });
    const labels = { service };
    const { failures, restarts } = counts.of(id);
    page.add("tswarm_service_task_failures_total", failures, labels);
    page.add("tswarm_service_task_restarts_total", restarts, labels);
    // A job that has completed runs no task, and is not missing any.
    if (isJob(spec) || jobStatus) continue;
    const desired =
      spec?.mode?.$case === "replicated"
        ? spec.mode.value.replicas - finishedSlots({ id, spec }, read)
        : serviceStatus(id, read).desiredTasks;
    page.add("tswarm_service_replicas_desired", desired, labels);
    page.add("tswarm_service_replicas_running", running.get(id) ?? 0, labels);
  }
}

/** Counts as {@link serviceStatus} does, but for all services in one pass, which takes a third of the time. */
function runningTasks(read: StoreReader): ReadonlyMap<string, number> {
  const upIds = new Set(read.all("node").flatMap(({ id, status }) => (status?.state === NodeState.DOWN ? [] : id)));
  const counts = new Map<string, number>();
  for (const task of read.all("task")) {
    if (!isWanted(task) || !countsAsRunning(task) || !upIds.has(task.nodeId)) continue;
    counts.set(task.serviceId, (counts.get(task.serviceId) ?? 0) + 1);
  }
  return counts;
}

export function addNodes(page: Exposition, read: StoreReader): void {
  for (const node of read.all("node")) {
    const { description } = node;
    const labels = nodeLabels(node.id, node);
    const engineLabels = description?.engine?.labels ?? {};
    const hasEngine = ENGINE_LABEL in engineLabels || isDockerNode(description);
    page.add("tswarm_node_info", 1, {
      node: labels.node,
      node_id: node.id,
      role: lowerCase(NodeRole[node.role]),
      availability: lowerCase(Availability[node.spec?.availability ?? Availability.ACTIVE]),
      engine: hasEngine ? engineVersionOf(description) : "",
    });
    const isReady = node.status?.state === NodeState.READY;
    page.add("tswarm_node_ready", isReady, labels);
    // What another node has last reported may be long out of date.
    if (!isReady) continue;
    const hasProblem = ENGINE_PROBLEM_LABEL in engineLabels;
    if (hasEngine || hasProblem) page.add("tswarm_node_engine_ready", !hasProblem, labels);
    if (!isDockerNode(description)) page.add("tswarm_node_tunnel_broken", pathNotesOf(node).length > 0, labels);
  }
}

export function nodeLabels(id: string, node: Node | undefined): { readonly node: string; readonly node_id: string } {
  return { node: node?.description?.hostname || id, node_id: id };
}

function lowerCase(name: string | undefined): string {
  return name?.toLowerCase() ?? "unknown";
}
