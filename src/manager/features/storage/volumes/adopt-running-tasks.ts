/** Pins the volumes of tasks that were placed without a pin, as by 0.1.0 or under Docker's leader. */

import { isDeepStrictEqual } from "node:util";
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  VolumeCopy_Kind as CopyKind,
  VolumeCopy,
  type VolumePin,
} from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { isMadeByDocker } from "../../../../model/labels/task-label.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import { PIN_LABEL, pinnedTargets } from "../../../../model/volumes/volume-directories.js";
import { namesVolumes, type VolumeUse, volumeBinding, volumeUses } from "../../../../model/volumes/volume-use.js";
import { readWorkload } from "../../../../model/workload.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { createdMs } from "../../../orchestrator/slot.js";
import { addExtension, type RecordWriter } from "../../../resource-records.js";
import { isWanted, stateOf } from "../../../task-rules/task-life.js";
import { pinnedUses, startsFirst } from "./exclusive-slots.js";
import { serviceOf } from "./one-off-writers.js";
import { hasContainer } from "./pin-plan.js";
import { including, KEPT_START_FIRST, MOVES, newPin, PINS, pinnedTo } from "./records.js";
import { pinnedFor } from "./task-demand.js";

/** Prepares the store when a term begins, before any task can be replaced. */
export async function adoptCluster(store: Store): Promise<void> {
  if (!store.view((read) => read.get("extension", PINS.kind))) await introducePins(store);
  const tasks = store.view((read) =>
    read
      .all("service")
      .flatMap(({ id, spec }) => (namesVolumes(spec?.task, spec?.annotations) ? read.find("task", "service", id) : [])),
  );
  await store.batch(tasks, (tx, { id }) => adoptTask(tx, id));
}

/** Runs once in the life of a cluster. SwarmKit's store demands an extension for each kind of resource; that of pins also marks this step as done. */
async function introducePins(store: Store): Promise<void> {
  const overlapping = store.view((read) =>
    read
      .all("service")
      .filter((one) => startsFirst(one) && pinnedUses(read, one, 1).some(({ isWritable }) => isWritable)),
  );
  await store.update((tx) => {
    for (const { kind } of [KEPT_START_FIRST, MOVES]) addExtension(tx, kind);
    if (overlapping.length === 0) addExtension(tx, PINS.kind);
  });
  if (overlapping.length === 0) return;
  await store.batch(overlapping, (tx, { id }) => KEPT_START_FIRST.put(tx, id));
  await store.update((tx) => addExtension(tx, PINS.kind));
}

/** Updates the pins of a task's volumes. */
export function adoptTask(tx: RecordWriter, taskId: string): void {
  const stored = tx.get("task", taskId);
  const service = stored && serviceOf(tx, stored);
  if (!stored || !service) return;
  const task = withPinLabel(stored, service);
  if (task !== stored) tx.update("task", task);
  for (const use of volumeUses(task)) {
    const before = PINS.get(tx, use.name);
    if (before?.recoveryDoubt || (before?.doubt && before.nodeId === task.nodeId)) continue;
    const known = before ?? newPin(use.name);
    const pin =
      pinAfterDocker(known, use, task, service, tx) ?? (hasRun(task) && adoptedPin(known, use, task, service, tx));
    if (pin && pin !== before) PINS.put(tx, pin);
  }
}

/**
 * A task has its service's labels as they were when it was created, and a change of them replaces no task. So it is given the one that pins directories.
 * A task with other mounts than its service also keeps the directories that it had, until it has been replaced.
 */
function withPinLabel(task: Task, { spec }: Service): Task {
  const { serviceAnnotations: own } = task;
  const wanted = spec?.annotations?.labels[PIN_LABEL];
  if (!own || own.labels[PIN_LABEL] === wanted) return task;
  const [mounts, current] = [task.spec, spec?.task].map((one) => readWorkload(one).settings.mounts);
  const both = new Set([own, spec?.annotations].flatMap(pinnedTargets));
  const value = isDeepStrictEqual(mounts, current) ? wanted : [...both].join();
  const { [PIN_LABEL]: before, ...labels } = own.labels;
  if (value !== undefined) labels[PIN_LABEL] = value;
  return value === before ? task : { ...task, serviceAnnotations: { ...own, labels } };
}

/**
 * Pins a volume to the node of the last task that a Docker leader ran on it: Docker ignores pins, so the data is there.
 * @returns undefined for any other task, or if an operator or another service has chosen the node
 */
function pinAfterDocker(
  pin: VolumePin,
  use: VolumeUse,
  task: Task,
  service: Service,
  read: StoreReader,
): VolumePin | undefined {
  if (!isMadeByDocker(task) || !hasContainer(task) || task.desiredState === TaskState.REMOVE) return undefined;
  if (volumeBinding(use, service.spec) !== "pinned" || isRemoteOrPerNode(pin) || pin.isReleased || pin.moveId !== "") {
    return undefined;
  }
  const holders = pin.nodeId === "" ? pin.copies : [pinnedCopy(pin, read)];
  if (holders.some(({ services }) => services.some((name) => name !== serviceName(service)))) return undefined;
  const isLater = (other: Task) =>
    (!use.isPerSlot || other.slot === task.slot) &&
    other.desiredState !== TaskState.REMOVE &&
    // A later task of a tswarm leader ends this rule: an operator may have changed the pin on purpose since.
    (!isMadeByDocker(other) || hasContainer(other)) &&
    createdMs(other) > createdMs(task);
  if (read.find("task", "service", service.id).some(isLater) || isScalingDown(task, use, read)) return undefined;
  return { ...pinnedFor(pinnedTo(pin, read, task.nodeId), use, service), hasData: true };
}

/** Whether the task is known to have come up. One that was stopped before says nothing about its volumes. */
function hasRun(task: Task): boolean {
  return task.nodeId !== "" && (stateOf(task) === TaskState.RUNNING || stateOf(task) === TaskState.COMPLETE);
}

/** Returns the pin as the task's place demands it; undefined when it stays as it is. */
function adoptedPin(
  pin: VolumePin,
  use: VolumeUse,
  task: Task,
  service: Service,
  read: StoreReader,
): VolumePin | undefined {
  const binding = volumeBinding(use, service.spec);
  if (binding === "free" || isRemoteOrPerNode(pin)) return undefined;
  const name = serviceName(service);
  const isCurrent = isWanted(task) && stateOf(task) === TaskState.RUNNING;
  if (binding === "shared" && !pin.serviceIds.includes(service.id)) {
    const isNews = isCurrent && !pin.spreadServices.includes(name);
    return isNews ? { ...pin, spreadServices: [...pin.spreadServices, name] } : undefined;
  }
  if (pin.nodeId === task.nodeId) return pin.hasData ? undefined : { ...pin, hasData: true };
  if (binding === "shared" || !isCurrent || pin.moveId !== "") return undefined;
  if (isScalingDown(task, use, read)) return undefined;
  const copies = pin.nodeId === "" ? pin.copies : [pinnedCopy(pin, read)];
  if (pin.nodeId === "" && (pin.isReleased || copies.every(({ services }) => services.length === 0))) {
    return { ...pinnedFor(pinnedTo(pin, read, task.nodeId), use, service), hasData: true };
  }
  // Two copies have been written. A service that used one stays on it; one that used both waits for the operator.
  return { ...pin, nodeId: "", nodeName: "", hasData: false, copies: withUser(copies, task.nodeId, name, read) };
}

/** Whether other slots of the service still have tasks, so that it is not yet known which one remains. */
function isScalingDown(task: Task, use: VolumeUse, read: StoreReader): boolean {
  if (use.isPerSlot) return false;
  const isRival = (other: Task) => other.slot !== task.slot && isWanted(other) && stateOf(other) <= TaskState.RUNNING;
  return read.find("task", "service", task.serviceId).some(isRival);
}

function pinnedCopy({ nodeId, nodeName, serviceIds, spreadServices }: VolumePin, read: StoreReader): VolumeCopy {
  const admitted = serviceIds.flatMap((id) => read.get("service", id) ?? []).map(serviceName);
  return VolumeCopy.fromPartial({ nodeId, nodeName, services: [...new Set([...spreadServices, ...admitted])] });
}

function withUser(
  copies: readonly VolumeCopy[],
  nodeId: string,
  service: string,
  read: StoreReader,
): readonly VolumeCopy[] {
  const own = copies.find((copy) => copy.nodeId === nodeId);
  const copy = own ?? VolumeCopy.fromPartial({ nodeId, nodeName: nodeNameOf(read, nodeId) });
  const used = { ...copy, kind: CopyKind.LOCAL, services: including(copy.services, service) };
  return own ? copies.map((one) => (one === own ? used : one)) : [...copies, used];
}
