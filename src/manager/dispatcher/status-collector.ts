/** The status collector takes the reports of nodes on their tasks, and writes many of them in one transaction. */

import { isDeepStrictEqual } from "node:util";
import type { UpdateTaskStatusRequest_TaskStatusUpdate } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, type TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RefusedReport } from "../../api/generated/tswarm/v1/dispatcher.js";
import { timestampOf } from "../../api/time.js";
import type { Clock } from "../../async/clock.js";
import { NEVER_HEALTHY_LABEL } from "../../model/labels/task-label.js";
import { taskFailure } from "../../model/status/task-facts.js";
import { readReport, withoutReadiness, writeReport } from "../../model/status/task-report.js";
import { hasRunWell, withRanWell } from "../../model/updates/ran-well.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { stateOf } from "../task-rules/task-life.js";
import { WriteBatches } from "./write-batches.js";

export interface StatusReport {
  readonly taskId: string;
  readonly status: TaskStatus;
}

interface NodeReport extends StatusReport {
  readonly nodeId: string;
}

/** A short wait lets the reports of many nodes share a commit. The queue is large because all nodes may report all their tasks after reconnecting. */
const BATCH = { gatherMs: 10, enough: 1000, most: 200_000 } as const;

export class StatusCollector {
  readonly #store: Store;
  readonly #batches: WriteBatches<NodeReport>;

  constructor(store: Store, clock: Clock, managerNodeId: string) {
    this.#store = store;
    this.#batches = new WriteBatches(store, BATCH, (tx, report) => write(tx, report, managerNodeId, clock.now()));
  }

  /**
   * Resolves when the reports are in the store. Reports on deleted tasks and reports of earlier states are dropped.
   * @returns the reports that the node had no right to make
   */
  async report(nodeId: string, reports: readonly StatusReport[]): Promise<readonly RefusedReport[]> {
    const due = this.#store.view((read) => reports.filter((report) => mayChange(nodeId, report, read)));
    if (due.length > 0) await this.#batches.add(due.map(({ taskId, status }) => ({ nodeId, taskId, status })));
    return this.#store.view((read) => refusalsOf(nodeId, reports, read));
  }
}

/**
 * A leader with a slow disk applies a commit later than its followers, so a node can report on a task that is still
 * missing or unassigned here. Only a transaction can judge such a report, because it follows all earlier writes.
 */
function mayChange(nodeId: string, { taskId, status }: StatusReport, read: StoreReader): boolean {
  const task = read.get("task", taskId);
  return !task?.nodeId || (task.nodeId === nodeId && hasChanged(task, status));
}

function refusalsOf(nodeId: string, reports: readonly StatusReport[], read: StoreReader): readonly RefusedReport[] {
  return reports
    .filter(({ taskId }) => (read.get("task", taskId)?.nodeId ?? nodeId) !== nodeId)
    .map(({ taskId }) => ({ taskId, reason: `task ${taskId} is not assigned to node ${nodeId}` }));
}

function write(tx: Transaction, { nodeId, taskId, status }: NodeReport, appliedBy: string, nowMs: number): void {
  const task = tx.get("task", taskId);
  if (!task || task.nodeId !== nodeId || !hasChanged(task, status)) return;
  // Updates and clients take this for the time at which a running task came up, which a change of its readiness is not.
  const keptAt = isOnlyReadiness(status, task.status) ? task.status?.appliedAt : undefined;
  const endsByItself = status.state === TaskState.COMPLETE || status.state === TaskState.FAILED;
  const noted = endsByItself && hasRunWell(task, nowMs) ? withRanWell(task) : task;
  const marked = endsUnhealthyStart(task, status) ? withNeverHealthy(noted) : noted;
  tx.update("task", { ...marked, status: { ...status, appliedBy, appliedAt: keptAt ?? timestampOf(nowMs) } });
}

/** A task with a health check runs only once it has passed it. */
function endsUnhealthyStart(task: Task, status: TaskStatus): boolean {
  if (stateOf(task) > TaskState.STARTING || status.state !== TaskState.FAILED) return false;
  const failure = taskFailure({ status });
  return failure?.kind === "unhealthy" || failure?.reason === "unhealthy";
}

function withNeverHealthy({ annotations, ...task }: Task): Task {
  const labels = { ...annotations?.labels, [NEVER_HEALTHY_LABEL]: "true" };
  return { ...task, annotations: annotations && { ...annotations, labels } };
}

/** Returns whether a report changes a task. States only advance, and some cannot be set by a node. */
function hasChanged(task: Task, status: TaskStatus): boolean {
  if (status.state < stateOf(task) || status.state < TaskState.ASSIGNED || status.state > TaskState.REJECTED)
    return false;
  return !isSameReport(status, task.status);
}

/** Compares two statuses without the manager that wrote them and the time of that. */
function isSameReport(a: TaskStatus, b: TaskStatus | undefined): boolean {
  return (
    b !== undefined &&
    a.state === b.state &&
    a.message === b.message &&
    a.err === b.err &&
    a.timestamp?.seconds === b.timestamp?.seconds &&
    a.timestamp?.nanos === b.timestamp?.nanos &&
    isDeepStrictEqual(a.runtimeStatus, b.runtimeStatus) &&
    isDeepStrictEqual(a.portStatus, b.portStatus)
  );
}

function isOnlyReadiness(status: TaskStatus, before: TaskStatus | undefined): boolean {
  if (!before || status.state !== TaskState.RUNNING) return false;
  const bare = (one: TaskStatus) => ({ ...one, ...writeReport(withoutReadiness(readReport(one))) });
  return isSameReport(bare(status), bare(before));
}

/** Returns the updates that contain a status. */
export function reportsOf(updates: readonly UpdateTaskStatusRequest_TaskStatusUpdate[]): readonly StatusReport[] {
  return updates.filter((update): update is StatusReport => update.status !== undefined);
}
