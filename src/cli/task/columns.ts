import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isWithNode, silenceSpan } from "../../diagnosis/nodes/silent-nodes.js";
import { shortReference } from "../../model/images/image-reference.js";
import { RESOLVED_IMAGES_LABEL, recordedIds, recordText } from "../../model/images/service-images.js";
import { answerText, fails, storedResults } from "../../model/ingress/check-results.js";
import { EVICTED_LABEL, errorOf } from "../../model/labels/task-label.js";
import { isSuperseded, readinessOf } from "../../model/readiness/readiness.js";
import { usesReadiness } from "../../model/readiness/readiness-checks.js";
import { taskWithSafeError } from "../../model/secrets/viewer-forms.js";
import { remarkOf } from "../../model/status/task-facts.js";
import { isWanted } from "../../model/task-states.js";
import { containerOf } from "../../model/workload.js";
import { byName, createdMs, taskName } from "../../operations/objects.js";
import { whyHeldBack } from "../../operations/volumes/waiting-task.js";
import type { Invocation } from "../invocation.js";
import type { NameOf } from "../names.js";
import { withShortPath } from "../render/image-cell.js";
import { shortId } from "../render/list.js";
import { type Column, renderTable } from "../render/table.js";
import { timestampText } from "../render/time-ago.js";
import { capital, currentState, taskState } from "../render/words.js";
import { runtimeText } from "../service/runtime-text.js";
import { formatTaskPorts } from "../values/port.js";
import type { TaskNodes } from "./nodes.js";

/** A task in a list; a task that was replaced by a newer one of its slot is listed below that one. */
export interface TaskRow {
  readonly task: Task;
  readonly replaced: boolean;
}

/** Orders tasks by name and slot, the newest of each slot first, and tells which ones are history. */
export function arrangeTasks(tasks: readonly Task[]): TaskRow[] {
  const sorted = [...tasks].sort(
    (a, b) =>
      byName(taskName(a), taskName(b)) ||
      Number(a.desiredState > b.desiredState) - Number(a.desiredState < b.desiredState) ||
      createdMs(b) - createdMs(a) ||
      byName(a.id, b.id),
  );
  return sorted.map((task, at) => {
    const above = sorted[at - 1];
    return { task, replaced: above !== undefined && taskName(above) === taskName(task) };
  });
}

export interface TaskColumnOptions extends Pick<TaskNodes, "silentSinceOf"> {
  readonly withNode: boolean;
  /** Marks tasks on nodes that are down, whose present state is unknown. */
  readonly nodeStateOf?: NameOf;
}

/** Returns the columns of a list of tasks. */
export function taskColumns(
  invocation: Invocation,
  tasks: readonly Task[],
  nodeOf: NameOf,
  options: TaskColumnOptions,
): Column<TaskRow>[] {
  const nodeColumn: Column<TaskRow> = {
    title: "NODE",
    value: ({ task }) => nodeCell(task, nodeOf, options.nodeStateOf),
  };
  return [
    { title: "ID", priority: "low", value: ({ task }) => shortId(invocation, task.id) },
    {
      title: "NAME",
      value: ({ task, replaced }) => `${replaced ? "\\_ " : ""}${displayName(task, nodeOf)}`,
    },
    ...imageColumn(tasks, invocation.flags.trunc === false),
    ...(options.withNode ? [nodeColumn] : []),
    { title: "DESIRED STATE", priority: "medium", value: ({ task }) => capital(taskState(task.desiredState)) },
    { title: "CURRENT STATE", value: ({ task }) => currentState(task, invocation.terminal.now()) },
    ...roleColumn(tasks),
    { title: "ERROR", holds: "sentence", value: ({ task }) => taskError(task) },
    { title: "PORTS", priority: "high", holds: "list", value: ({ task }) => taskPorts(task).join(", ") },
    ...silenceColumn(invocation, tasks, options),
  ];
}

/** Returns one element of the JSON of a list of tasks. */
export function taskJson(
  task: Task,
  nodeOf: NameOf,
  nodeStateOf: NameOf,
  silentSinceOf?: TaskNodes["silentSinceOf"],
): Record<string, unknown> {
  const silentMs = isWithNode(task) ? silentSinceOf?.(task.nodeId) : undefined;
  return {
    id: task.id,
    name: displayName(task, nodeOf),
    serviceId: task.serviceId,
    service: task.serviceAnnotations?.name ?? "",
    slot: task.slot,
    nodeId: task.nodeId,
    node: nodeOf(task.nodeId),
    nodeState: nodeStateOf(task.nodeId),
    desiredState: taskState(task.desiredState),
    currentState: taskState(task.status?.state ?? 0),
    since: timestampText(task.status?.timestamp),
    message: task.status?.message ?? "",
    error: taskError(task),
    ...(hasRole(task) && { role: roleOf(task) }),
    ...(silentMs && { silentSince: new Date(silentMs).toISOString() }),
    runs: runtimeText(task.spec),
    addresses: task.networks.flatMap(({ addresses }) => addresses),
    ports: taskPorts(task),
  };
}

/** Renders a heading and a table of tasks; empty when there are none. */
export function renderTasks(
  invocation: Invocation,
  tasks: readonly Task[],
  options: TaskColumnOptions & { readonly nodeOf: NameOf },
): string {
  if (tasks.length === 0) return "";
  const columns = taskColumns(invocation, tasks, options.nodeOf, options);
  return `Tasks:\n${renderTable(columns, arrangeTasks(tasks), { indent: 2, columns: invocation.terminal.outputColumns() })}`;
}

/**
 * Returns the column of images. A line has no room for a value that is the same in all of them, so it is there only while they differ, when the manager
 * has resolved a tag, whose digest the service does not show, and when values are shown in full.
 */
function imageColumn(tasks: readonly Task[], isFull: boolean): Column<TaskRow>[] {
  const images = new Set(tasks.map(imageOf).filter((image) => image !== ""));
  const isResolved = tasks.some(
    ({ serviceAnnotations }) => serviceAnnotations?.labels[RESOLVED_IMAGES_LABEL] !== undefined,
  );
  if (images.size < (isFull || isResolved ? 1 : 2)) return [];
  const tagOf = (image: string) => image.replace(/[@ ].*$/, "");
  const isClear = !isResolved && new Set([...images].map(tagOf)).size === images.size;
  const short = isFull ? String : isClear ? tagOf : shortReference;
  return [
    {
      title: "IMAGE",
      priority: "high",
      value: ({ task }) => short(imageOf(task)),
      // The digest stays, since the images may differ only there.
      narrow: ({ task }, cells) => withShortPath(short(imageOf(task)), cells),
    },
  ];
}

function hasRole(task: Task): boolean {
  return usesReadiness(task.spec) || (isWanted(task) && readinessOf(task) === "unhealthy");
}

/** The column is there only for tasks that are unhealthy, or may run without getting traffic. */
function roleColumn(tasks: readonly Task[]): Column<TaskRow>[] {
  return tasks.some(hasRole) ? [{ title: "ROLE", value: ({ task }) => roleOf(task) }] : [];
}

/** The column is there only while the state and role of a task are the last word of a silent node. */
function silenceColumn(
  invocation: Invocation,
  tasks: readonly Task[],
  { silentSinceOf }: TaskColumnOptions,
): Column<TaskRow>[] {
  const span = (task: Task): string => {
    const sinceMs = isWithNode(task) ? silentSinceOf?.(task.nodeId) : undefined;
    return sinceMs === undefined ? "" : silenceSpan(sinceMs, invocation.terminal.now());
  };
  return tasks.some(span) ? [{ title: "SILENT", value: ({ task }) => span(task) }] : [];
}

/** A task that was given up with its node keeps its last status for good. */
function roleOf(task: Task): string {
  if (isWanted(task) && isSuperseded(task)) return "superseded";
  return (hasRole(task) && isWanted(task) && readinessOf(task)) || "";
}

/** Returns a task's image, with the ids of a local one: "app:1 (id 0123456789ab)". */
function imageOf({ spec }: Task): string {
  const container = containerOf(spec);
  if (!container) return "";
  const { image } = container;
  const ids = recordedIds(container, image);
  return ids.length === 0 ? image : `${image} (${recordText({ image, ids })})`;
}

function nodeCell({ nodeId }: Task, nodeOf: NameOf, nodeStateOf: NameOf | undefined): string {
  return nodeStateOf?.(nodeId) === "down" ? `${nodeOf(nodeId)} (down)` : nodeOf(nodeId);
}

/** Returns a task's name; for a task of a global service the node's name takes the place of the slot. */
export function displayName(task: Task, nodeOf: NameOf): string {
  if (task.slot > 0 || task.nodeId === "" || task.serviceId === "") return taskName(task);
  return `${task.serviceAnnotations?.name || task.serviceId}.${nodeOf(task.nodeId)}`;
}

/** Returns the ports of this one task on its node; ports on the ingress network belong to the service. */
function taskPorts(task: Task): string[] {
  const ports = task.status?.portStatus?.ports ?? [];
  return formatTaskPorts(
    task,
    ports.filter(({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort > 0),
  );
}

/**
 * Returns why a task is not where it shall be: its error; why it was evicted from its node; its answer to a failed
 * route check; else what it waits for while it has no node. Empty when there is no problem.
 */
export function taskError(task: Task): string {
  const { status, annotations, desiredState } = task;
  const state = status?.state ?? TaskState.NEW;
  const error = errorOf(taskWithSafeError(task));
  if (error) return error;
  const evicted = annotations?.labels[EVICTED_LABEL];
  if (evicted) return evicted;
  const check = storedResults(task).find(fails);
  if (check) return answerText(check);
  const waits = state < TaskState.ASSIGNED && desiredState <= TaskState.COMPLETE;
  return (waits && remarkOf(task)) || whyHeldBack(task);
}
