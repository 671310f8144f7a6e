/** Tells which changes of the cluster are events, and what Docker says of each. These functions are pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Annotations } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  WatchActionKind,
  type Object as WatchedObject,
  type WatchMessage_Event,
} from "../../api/generated/docker/swarmkit/v1/watch.js";
import type { HistoryEvent } from "../../api/generated/tswarm/v1/history.js";
import { timestampMs } from "../../api/time.js";
import {
  changedFacts,
  type Facts,
  nodeFacts,
  serviceFacts,
  taskAction,
  taskAttributes,
} from "../../model/history/event-attributes.js";
import { errorWithOptions } from "../../model/secrets/hidden-values.js";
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

const ACTIONS: Readonly<Record<number, string>> = {
  [WatchActionKind.WATCH_ACTION_CREATE]: "create",
  [WatchActionKind.WATCH_ACTION_UPDATE]: "update",
  [WatchActionKind.WATCH_ACTION_REMOVE]: "remove",
};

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
  const changes = changedFacts(factsOf(oldObject.Object), facts);
  const isSpecSame = specOf(now) === specOf(oldObject.Object);
  if (Object.keys(changes).length === 0 && isSpecSame) return undefined;
  return { ...about, action: "update", attributes: { name, ...changes } };
}

function taskEvent(task: Task, before: Task | undefined): Pick<ClusterEvent, "action" | "attributes"> | undefined {
  const action = taskAction(task, before);
  return action ? { action, attributes: taskAttributes(task, taskName(task), errorWithOptions(task)) } : undefined;
}

function factsOf(object: EventObject): Facts {
  if (object.$case === "node") return nodeFacts(object.value);
  return object.$case === "service" ? serviceFacts(object.value) : {};
}

function nameOf(object: EventObject): string {
  if (object.$case === "node") return nodeName(object.value);
  return (object.value as { spec?: { annotations?: Annotations } }).spec?.annotations?.name ?? "";
}

function specOf(object: EventObject): string {
  return JSON.stringify((object.value as { spec?: unknown }).spec);
}
