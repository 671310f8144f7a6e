/** Adds the events and revisions that follow from a transaction to that transaction, so that no change is committed without them. */

import type { Timestamp } from "../../../../api/generated/google/protobuf/timestamp.js";
import type { Author, HistoryEvent } from "../../../../api/generated/tswarm/v1/history.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import type { Log } from "../../../../log/log.js";
import { stackOf } from "../../../../log/stack-trace.js";
import type { Cause, NewEvent, Recorder } from "../../../../store/cause.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Transaction } from "../../../../store/transaction.js";
import { clusterCreation, clusterUpdate } from "../../../events/cluster-events.js";
import { nodeCreation, nodeRemoval, nodeUpdate } from "../../../events/node-events.js";
import { objectEvent } from "../../../events/object-events.js";
import {
  rollbackNote,
  serviceChanges,
  serviceCreation,
  serviceRemoval,
  serviceUpdate,
} from "../../../events/service-events.js";
import { type TaskChange, taskEvents } from "../../../events/task-events.js";
import { clipped } from "../../../events/wording.js";
import type { Features } from "../../../feature.js";
import { addExtension } from "../../../resource-records.js";
import { EVENTS_PER_VERSION, type Lane, laneOf } from "./lanes.js";
import { judgeReplaced } from "./release-convergence.js";
import { withEndedReleases } from "./release-needs.js";
import { forgetPayload, forgetService } from "./releases.js";
import { recordRevision } from "./revision-records.js";

const MAX_MESSAGE_LENGTH = 1000;

export function historyRecorder(log: Log, features: Features): Recorder {
  return (tx, version, cause) => {
    try {
      record(tx, version, cause, features);
    } catch (error) {
      // A defect here must not make the cluster unable to change.
      log(`history: a change could not be recorded: ${stackOf(error)}`, "warning");
    }
  };
}

function record(tx: Transaction, version: number, { author, events: given = [] }: Cause, features: Features): void {
  const changes = tx.changes();
  const tasks: TaskChange[] = [];
  const own = [...given];
  for (const change of changes) {
    if (change.kind !== "task") own.push(...eventsOf(change, changes, tx, author, features));
    else if (change.action !== "remove") tasks.push(change);
  }
  const objects = changes.filter(({ kind }) => kind !== "task");
  if (objects.length > 0) own.push(...features.all.flatMap((feature) => feature.openings?.(objects, tx) ?? []));
  const lanes = new Map<Lane, HistoryEvent[]>();
  let position = 0;
  const add = (event: NewEvent, by: Author | undefined) => {
    if (position === EVENTS_PER_VERSION) return;
    const done = completed(event, by, version * EVENTS_PER_VERSION + position++, tx.now);
    getOrAdd(lanes, laneOf(done), () => []).push(done);
  };
  for (const event of own) add(event, author);
  // Events of tasks have no author, even if a user's change has caused them.
  if (tasks.length > 0) for (const event of taskEvents(tasks, tx)) add(event, undefined);
  for (const [{ pages }, page] of lanes) {
    addExtension(tx, pages.kind);
    pages.put(tx, { start: page[0]!.sequence, events: page, droppedUntil: undefined });
  }
  if (objects.length > 0) for (const feature of features.all) feature.record?.(objects, tx, author);
}

function eventsOf(
  change: StoreEvent,
  all: readonly StoreEvent[],
  tx: Transaction,
  author: Author | undefined,
  features: Features,
): readonly NewEvent[] {
  switch (change.kind) {
    case "service":
      return listed(recordService(change, tx, author));
    case "node": {
      const { action, object, previous } = change;
      if (action === "remove") return [nodeRemoval(object)];
      return listed(previous ? nodeUpdate(previous, object) : nodeCreation(object));
    }
    case "cluster":
      return listed(change.previous ? clusterUpdate(change.previous, change.object) : clusterCreation(change.object));
    case "network":
    case "secret":
    case "config": {
      const events = listed(objectEvent(change));
      if (change.action !== "remove") return events;
      const named = events.map((event) => withEndedReleases(event, change, tx));
      if (change.kind !== "network") forgetPayload(tx, change.object);
      return named;
    }
    case "resource":
      return features.all.flatMap((feature) => feature.events?.({ ...change, all, author }, tx) ?? []);
    default:
      return [];
  }
}

/** Writes a service's revision, and returns its event. */
function recordService(
  { action, object: service, previous }: StoreEvent & { readonly kind: "service" },
  tx: Transaction,
  author: Author | undefined,
): NewEvent | undefined {
  const time = tx.now;
  if (action === "remove") {
    judgeReplaced(tx, service, undefined);
    forgetService(tx, service);
    return serviceRemoval(service);
  }
  if (!previous) return serviceCreation(service);
  const changes = serviceChanges(previous, service, tx);
  if (service.spec !== previous.spec) {
    const note = rollbackNote(previous, service);
    judgeReplaced(tx, previous, service, note !== "" && !service.previousSpec);
    recordRevision(tx, previous, service, { time, author, changes, note });
  }
  return serviceUpdate(previous, service, { changes, isRequested: author !== undefined }, tx);
}

function completed(event: NewEvent, author: Author | undefined, sequence: number, time: Timestamp): HistoryEvent {
  const { type, id, action, changes = [], serviceId = "", nodeId = "", warning = false, count = 0 } = event;
  const attributes: Record<string, string> = {};
  for (const key in event.attributes) attributes[key] = clipped(event.attributes[key]!);
  const message = clipped(event.message, MAX_MESSAGE_LENGTH);
  return { sequence, time, type, id, action, attributes, message, author, changes, serviceId, nodeId, warning, count };
}

function listed(event: NewEvent | undefined): readonly NewEvent[] {
  return event ? [event] : [];
}
