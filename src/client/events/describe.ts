/** Tells which changes of the cluster are events, and what Docker says of each. These functions are pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type Annotations,
  NodeRole,
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  WatchActionKind,
  type Object as WatchedObject,
  type WatchMessage_Event,
} from "../../api/generated/docker/swarmkit/v1/watch.js";
import type { HistoryEvent } from "../../api/generated/tswarm/v1/history.js";
import { timestampMs } from "../../api/time.js";
import { NOTE_SEPARATOR, pathNotesOf } from "../../model/path-notes.js";
import { formatEnum } from "../../model/text/format.js";
import { containerOf } from "../../model/workload.js";
import { nodeName, taskName } from "../objects.js";

export const EVENT_TYPES = ["node", "service", "task", "network", "secret", "config"] as const;

export interface ClusterEvent {
  /** One of {@link EVENT_TYPES}, or a type that only the history has. */
  readonly type: string;
  readonly action: string;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly timeMs: number;
  /** Who, what and why; absent for an event that the history has not recorded. */
  readonly recorded?: HistoryEvent;
}

type EventObject = NonNullable<WatchedObject["Object"]>;
/** The facts about an object whose change is worth an event. */
type Facts = Readonly<Record<string, string>>;

const ACTIONS: Readonly<Record<number, string>> = {
  [WatchActionKind.WATCH_ACTION_CREATE]: "create",
  [WatchActionKind.WATCH_ACTION_UPDATE]: "update",
  [WatchActionKind.WATCH_ACTION_REMOVE]: "remove",
};

/** The task states that produce an event: running, and the terminal states. */
const REPORTED_STATES: ReadonlySet<TaskState> = new Set([
  ...[TaskState.RUNNING, TaskState.COMPLETE, TaskState.SHUTDOWN],
  ...[TaskState.FAILED, TaskState.REJECTED, TaskState.ORPHANED],
]);

/** Describes a change. @returns undefined for a change that only the cluster itself needs to know */
export function describeEvent(
  { action, object, oldObject }: WatchMessage_Event,
  nowMs: number,
): ClusterEvent | undefined {
  const now = object?.Object;
  const type = EVENT_TYPES.find((one) => one === now?.$case);
  if (now === undefined || type === undefined) return undefined;
  const { id, meta } = now.value as Service;
  const isRemoval = action === WatchActionKind.WATCH_ACTION_REMOVE;
  const time = isRemoval ? undefined : (meta?.updatedAt ?? meta?.createdAt);
  const about = { type, id, timeMs: time ? timestampMs(time) : nowMs };
  if (now.$case === "task") {
    const event = taskEvent(now.value, oldObject?.Object?.value as Task | undefined);
    return event && !isRemoval ? { ...about, ...event } : undefined;
  }
  const facts = factsOf(now);
  const name = nameOf(now);
  if (action !== WatchActionKind.WATCH_ACTION_UPDATE || !oldObject?.Object) {
    return { ...about, action: ACTIONS[action] ?? "update", attributes: { name } };
  }
  const before = factsOf(oldObject.Object);
  const changes = Object.entries(facts).flatMap(([key, value]) =>
    (before[key] ?? "") === value ? [] : [[`${key}.new`, value] as const, [`${key}.old`, before[key] ?? ""] as const],
  );
  const isSpecSame = specOf(now) === specOf(oldObject.Object);
  if (changes.length === 0 && isSpecSame) return undefined;
  return { ...about, action: "update", attributes: { name, ...Object.fromEntries(changes) } };
}

function taskEvent(task: Task, before: Task | undefined): Pick<ClusterEvent, "action" | "attributes"> | undefined {
  const state = task.status?.state ?? TaskState.NEW;
  if (state === before?.status?.state || !REPORTED_STATES.has(state)) return undefined;
  const error = task.status?.err ?? "";
  return {
    action: formatEnum(TaskState, state),
    attributes: {
      name: taskName(task),
      service: task.serviceAnnotations?.name ?? "",
      node: task.nodeId,
      ...(error === "" ? {} : { error }),
    },
  };
}

function factsOf(object: EventObject): Facts {
  if (object.$case === "node") return nodeFacts(object.value);
  return object.$case === "service" ? serviceFacts(object.value) : {};
}

function nodeFacts(node: Node): Facts {
  const { spec, status, managerStatus } = node;
  return {
    availability: formatEnum(Availability, spec?.availability),
    role: formatEnum(NodeRole, spec?.desiredRole),
    state: formatEnum(NodeState, status?.state),
    reachability: managerStatus ? formatEnum(Reachability, managerStatus.reachability) : "",
    leader: managerStatus ? String(managerStatus.leader) : "",
    // The status of a node that is not ready says nothing of its paths, which does not mean that they are back.
    ...(status?.state === NodeState.READY && { brokenpath: pathNotesOf(node).join(NOTE_SEPARATOR) }),
  };
}

function serviceFacts({ spec, updateStatus }: Service): Facts {
  const { mode, task } = spec ?? {};
  return {
    replicas: mode?.$case === "replicated" ? String(mode.value.replicas) : "",
    image: containerOf(task)?.image ?? "",
    updatestate: updateStatus ? formatEnum(UpdateState, updateStatus.state).replaceAll(" ", "_") : "",
  };
}

function nameOf(object: EventObject): string {
  if (object.$case === "node") return nodeName(object.value);
  return (object.value as { spec?: { annotations?: Annotations } }).spec?.annotations?.name ?? "";
}

function specOf(object: EventObject): string {
  return JSON.stringify((object.value as { spec?: unknown }).spec);
}
