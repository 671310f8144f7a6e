/** Describes tasks, and groups those of a service into slots. These functions are pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { isWithNode, silentSinceMs } from "../../diagnosis/nodes/silent-nodes.js";
import { currentPortNote } from "../../diagnosis/services/current-port-note.js";
import { shownTaskName } from "../../diagnosis/wording.js";
import { shortReference } from "../../model/images/image-reference.js";
import { answerText, fails } from "../../model/ingress/check-results.js";
import { EVICTED_LABEL, errorOf } from "../../model/labels/task-label.js";
import { bareAddress } from "../../model/network/address.js";
import { isSuperseded, readinessOf } from "../../model/readiness/readiness.js";
import { withoutArguments } from "../../model/secrets/hidden-arguments.js";
import { taskWithSafeError } from "../../model/secrets/viewer-forms.js";
import { withoutTaskName } from "../../model/status/task-failure.js";
import { hasEnded, isWanted, stateOf } from "../../model/task-states.js";
import { capital, formatEnum } from "../../model/text/format.js";
import { readWorkload } from "../../model/workload.js";
import { isStopping, slotKey } from "../../operations/convergence/view.js";
import { createdMs } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type SeenState, taskAsSeen } from "../../operations/snapshot/leaderless.js";
import { whyHeldBack } from "../../operations/volumes/waiting-task.js";
import { currentResults, taskCheckStatus } from "./check-status.js";
import { cut, nodeReference, type Reference } from "./objects.js";
import type { Status } from "./tone.js";

export interface TaskRow extends Reference {
  readonly status: Status;
  /** Why the task is not where it should be; empty when nothing is wrong. */
  readonly reason: string;
  readonly sinceMs: number;
  /** Set while its state is the last word of a silent node. */
  readonly silentSinceMs: number | undefined;
  readonly node: Reference | undefined;
  readonly runs: string;
  /** Its address on the first of its own networks. */
  readonly address: string;
}

const MAX_RUNS_LENGTH = 200;

/** The statuses of tasks and services while there is no leader. */
export const SEEN: Readonly<Record<SeenState, Status>> = {
  running: { tone: "ok", text: "Running" },
  "not running": { tone: "error", text: "Not running" },
  unreachable: { tone: "error", text: "Unreachable" },
  unknown: { tone: "idle", text: "Unknown" },
};

/** A task on a node that is down keeps its last state, although nothing is known of it. */
export function isOnLostNode({ nodes }: ClusterSnapshot, { nodeId }: Task): boolean {
  return nodeId !== "" && (nodes.get(nodeId)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN;
}

/** Without a leader the nodes are shown as they are seen now, and the page says how old the rest is. */
export function nodeSilentSinceMs({ nodes, leaderless }: ClusterSnapshot, nodeId: string): number | undefined {
  return leaderless ? undefined : silentSinceMs(nodes.get(nodeId));
}

export function taskSilentSinceMs(snapshot: ClusterSnapshot, task: Task): number | undefined {
  return isWithNode(task) ? nodeSilentSinceMs(snapshot, task.nodeId) : undefined;
}

export function isRunning(snapshot: ClusterSnapshot, task: Task): boolean {
  if (snapshot.leaderless) return taskAsSeen(task, snapshot.nodes, snapshot.leaderless) === "running";
  return stateOf(task) === TaskState.RUNNING && !isOnLostNode(snapshot, task);
}

/** Describes what runs: an image without its digest, or a program. */
export function runsText(spec: Task["spec"]): string {
  const workload = readWorkload(spec);
  if (workload.kind === "other") return workload.runtime;
  if (workload.kind === "process") return cut(withoutArguments(workload.spec.command).join(" "), MAX_RUNS_LENGTH);
  return shortReference(workload.spec.image).replace(/(:[^:/@]+)@.*$/, "$1");
}

export function taskStatus(snapshot: ClusterSnapshot, task: Task): Status {
  const state = stateOf(task);
  const text = capital(formatEnum(TaskState, state));
  if (state === TaskState.FAILED || state === TaskState.REJECTED) return { tone: "error", text };
  if (state === TaskState.COMPLETE && task.jobIteration) return { tone: "ok", text };
  if (hasEnded(task)) return { tone: "idle", text };
  if (snapshot.leaderless) return SEEN[taskAsSeen(task, snapshot.nodes, snapshot.leaderless)];
  if (isOnLostNode(snapshot, task)) return { tone: isWanted(task) ? "error" : "idle", text: "Node down" };
  if (taskSilentSinceMs(snapshot, task)) return { tone: "warning", text: "Node silent" };
  if (isStopping(task)) return { tone: "busy", text: "Stopping" };
  if (isSuperseded(task)) return { tone: "warning", text: "Superseded" };
  const readiness = readinessOf(task);
  if (readiness === "unhealthy") return { tone: "error", text: "Unhealthy" };
  if (readiness) {
    const tone = currentPortNote(snapshot, task) ? "warning" : "ok";
    const checked = tone === "ok" ? taskCheckStatus(currentResults(snapshot, task)) : undefined;
    if (checked && (readiness === "ready" || checked.tone !== "ok")) return checked;
    return { tone, text: readiness === "ready" ? text : capital(readiness) };
  }
  return { tone: task.status?.err || whyHeldBack(task) ? "warning" : "busy", text };
}

function reasonOf(snapshot: ClusterSnapshot, task: Task): string {
  const note = currentPortNote(snapshot, task) ? task.status!.message : whyHeldBack(task);
  const failed = currentResults(snapshot, task).find(fails);
  const answer = failed ? `the task ${answerText(failed)}` : "";
  return withoutTaskName(errorOf(taskWithSafeError(task))) || task.annotations?.labels[EVICTED_LABEL] || note || answer;
}

export function taskRow(snapshot: ClusterSnapshot, task: Task): TaskRow {
  const attachment = task.networks.find(({ network }) => !network?.spec?.ingress) ?? task.networks[0];
  return {
    id: task.id,
    name: shownTaskName(snapshot, task),
    status: taskStatus(snapshot, task),
    reason: cut(reasonOf(snapshot, task)),
    sinceMs: timestampMs(task.status?.timestamp),
    silentSinceMs: taskSilentSinceMs(snapshot, task),
    node: task.nodeId === "" ? undefined : nodeReference(snapshot, task.nodeId),
    runs: runsText(task.spec),
    address: hasEnded(task) ? "" : bareAddress(attachment?.addresses[0] ?? ""),
  };
}

/** A replica of a service, or a node of a global one. */
export interface Slot {
  readonly key: string;
  /** The newest task that is wanted, or else the newest. */
  readonly current: Task;
  /** The other tasks, newest first. */
  readonly earlier: readonly Task[];
}

/** Groups the tasks of a service into slots, without those that scaling has given up and emptied. */
export function slotsOf(tasks: readonly Task[]): readonly Slot[] {
  return [...Map.groupBy(tasks, slotKey)].flatMap(([key, inSlot]) => {
    inSlot.sort((a, b) => Number(isWanted(b)) - Number(isWanted(a)) || createdMs(b) - createdMs(a));
    const [current, ...earlier] = inSlot as [Task, ...Task[]];
    return current.desiredState === TaskState.REMOVE && hasEnded(current) ? [] : { key, current, earlier };
  });
}

/** Returns the failed task that a slot is trying to replace. */
export function failedAttempt(snapshot: ClusterSnapshot, { current, earlier: [last] }: Slot): Task | undefined {
  const isRetry = last && isWanted(current) && taskStatus(snapshot, current).tone === "busy";
  return isRetry && taskStatus(snapshot, last).tone === "error" ? last : undefined;
}

export function slotStatus(snapshot: ClusterSnapshot, slot: Slot): Status {
  return failedAttempt(snapshot, slot) ? { tone: "error", text: "Restarting" } : taskStatus(snapshot, slot.current);
}
