/**
 * Records the anonymous volumes that have become a replica's own, and gives them to its later tasks. Such a volume keeps
 * its name, so no file is moved and no task restarts. It is the replica's until it is removed by name.
 */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { ListPinsResponse_OwnVolume as ListedVolume } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { KEEPS_VOLUMES_LABEL, OWN_VOLUMES_LABEL } from "../../../../model/labels/task-label.js";
import {
  hasBegunKeeping,
  hasOtherUse,
  isDatabasePath,
  keepsDatabase,
  keepsPath,
  keepsVolumes,
  type OwnVolumes,
  ownVolumesOf,
  type Replica,
  replicaOf,
  volumesBesideFirst,
} from "../../../../model/volumes/replica-volumes.js";
import { anonymousData, anonymousNames } from "../../../../model/volumes/unpinned-data.js";
import { isSpread, slotUser, type VolumeUser } from "../../../../model/volumes/volume-use.js";
import { nameKey, type StoreReader, taskSlotKey } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../../resource-records.js";
import { stateOf } from "../../../task-rules/task-life.js";
import { lastStartedTask } from "../../../task-rules/task-succession.js";
import { prunedFrom } from "./pruned-volumes.js";
import { including, newPin, PINS, pinnedTo } from "./records.js";

interface OwnVolume {
  readonly slot: number;
  readonly target: string;
  readonly name: string;
  /** The service that has used it last. One that takes that service's name gets only the volumes that it would keep. */
  readonly serviceId: string;
}

/** It is stored by the service's name, so that a service finds its data again after `down` or `stack rm`. */
interface ServiceVolumes {
  readonly service: string;
  readonly volumes: readonly OwnVolume[];
}

export const OWN_VOLUMES = new Records(
  "tswarm.own-volumes",
  "tswarm.v1.OwnVolumes",
  jsonCodec<ServiceVolumes>(),
  ({ service }) => service,
);

/** Returns a service's slot as a user of volumes, with those that are its own. */
export function replicaUser(read: StoreReader, { id, spec }: Pick<Service, "id" | "spec">, slot: number): VolumeUser {
  const user = slotUser(id, spec, slot);
  const labels = ownLabel(volumesOf(read, id, replicaOf(spec), slot));
  return labels ? { ...user, annotations: { name: "", labels, indices: [] } } : user;
}

/** Returns a task with the volumes that it will get with its node. */
export function withOwnVolumes(read: StoreReader, task: Task): Task {
  if (stateOf(task) >= TaskState.ASSIGNED || task.serviceId === "" || task.jobIteration) return task;
  return withLabels(task, ownLabel(volumesOf(read, task.serviceId, task, task.slot)));
}

/** Lists the slots that have volumes of their own, whether they exist or were scaled away. */
export function slotsWithOwnVolumes(read: StoreReader, { id, spec }: Service): readonly number[] {
  return recorded(read, id, replicaOf(spec)).map(({ slot }) => slot);
}

/** Lists the volumes that the present services' replicas have as their own, also those of replicas that are stopped. */
export function listOwnVolumes(read: StoreReader): ListedVolume[] {
  return OWN_VOLUMES.all(read).flatMap(({ service: name }) => {
    const [service] = read.find("service", "name", nameKey(name));
    const volumes = service ? recorded(read, service.id, replicaOf(service.spec)) : [];
    return volumes.map((one) => ({ serviceName: name, slot: one.slot, target: one.target, name: one.name }));
  });
}

/** Whether each further replica of a service has other volumes than the first one. */
export function hasOwnVolumes(read: StoreReader, service: Service): boolean {
  const besideFirst = volumesBesideFirst(replicaOf(service.spec), 2);
  return Object.keys(besideFirst).length > 0 || slotsWithOwnVolumes(read, service).length > 0;
}

/** Whether a service's next task may get files in anonymous volumes from the last one, which must then have ended. */
export function passesFiles(read: StoreReader, service: Service): boolean {
  const replica = replicaOf(service.spec);
  if (!keepsVolumes(replica)) return false;
  const tasks = (): readonly Task[] => read.find("task", "service", service.id);
  if (!mayBeginDefault(read) && !tasks().some(hasBegunKeeping)) return false;
  const hasFiles = (task: Task): boolean =>
    anonymousData(task, read.get("node", task.nodeId), service).some((path) => keepsPath(replica, path));
  return keepsDatabase(replica) || tasks().some(hasFiles);
}

/** Returns the labels that tell a node which volumes a task gets from its replica. */
export function replicaLabels(read: StoreReader, task: Task, nodeId: string): Readonly<Record<string, string>> {
  const own = ownLabel(ownVolumesOf(withOwnVolumes(read, task)));
  const last = lastStartedTask(read.find("task", "slot", taskSlotKey(task)));
  if (!keepsVolumes(task) || !(hasBegunKeeping(last) || mayBeginDefault(read))) return { ...own };
  return { ...own, [KEEPS_VOLUMES_LABEL]: last?.nodeId === nodeId ? last.id : "" };
}

/** Records and pins the anonymous volumes that the node of a running task has reported. */
export function adoptOwnVolumes(tx: RecordWriter, taskId: string): void {
  const task = tx.get("task", taskId);
  const service = task && tx.get("service", task.serviceId);
  if (!task || !service || task.slot === 0 || stateOf(task) !== TaskState.RUNNING) return;
  const before = OWN_VOLUMES.get(tx, serviceName(service))?.volumes ?? [];
  const own = ownVolumesOf(task);
  const found = newVolumes(tx, task, service).filter(([target]) => !Object.hasOwn(own, target));
  const isOfTask = ({ slot, target, name }: OwnVolume): boolean => slot === task.slot && own[target] === name;
  if (found.length === 0 && !before.some((one) => isOfTask(one) && one.serviceId !== service.id)) return;
  const volumes = [
    ...before
      .filter(({ slot, target }) => slot !== task.slot || !found.some(([path]) => path === target))
      .map((one) => (isOfTask(one) ? { ...one, serviceId: service.id } : one)),
    ...found.map(([target, name]) => ({ slot: task.slot, target, name, serviceId: service.id })),
  ];
  addExtension(tx, OWN_VOLUMES.kind);
  OWN_VOLUMES.put(tx, { service: serviceName(service), volumes });
  if (found.length === 0) return;
  for (const [, name] of found) {
    const pin = pinnedTo(PINS.get(tx, name) ?? newPin(name), tx, task.nodeId);
    PINS.put(tx, { ...pin, hasData: true, serviceIds: including(pin.serviceIds, service.id), stack: stackOf(service) });
  }
  tx.update("task", withLabels(task, ownLabel({ ...own, ...Object.fromEntries(found) })));
}

/** Drops the volumes that were removed from the record of a service's name. */
export function forgetRemovedVolumes(tx: RecordWriter, service: string): void {
  const volumes = OWN_VOLUMES.get(tx, service)?.volumes.filter(({ name }) => isExpected(tx, name)) ?? [];
  if (volumes.length > 0) OWN_VOLUMES.put(tx, { service, volumes });
  else OWN_VOLUMES.remove(tx, service);
}

/** Lists the targets and names of the reported volumes that are to be pinned. Those of spread replicas only pass on. */
function newVolumes(read: StoreReader, task: Task, service: Service): readonly (readonly [string, string])[] {
  const replica = replicaOf(service.spec);
  const isTied = !isSpread(service.spec!) || hasOwnVolumes(read, service);
  const found = Object.entries(anonymousNames(task, read.get("node", task.nodeId))).filter(
    ([path]) => keepsPath(replica, path) && (isTied || isDatabasePath(replica, path)),
  );
  if (found.length === 0 || !(hasBegunKeeping(task) || mayBeginDefault(read))) return [];
  return lastStartedTask(read.find("task", "slot", taskSlotKey(task)))?.id === task.id ? found : [];
}

function volumesOf(read: StoreReader, serviceId: string, replica: Replica, slot: number): OwnVolumes {
  const adopted = recorded(read, serviceId, replica).filter((one) => one.slot === slot);
  const besideFirst = Object.entries(volumesBesideFirst(replica, slot)).filter(
    ([, name]) => PINS.get(read, name) !== undefined || mayBeginDefault(read),
  );
  return Object.fromEntries([...besideFirst, ...adopted.map(({ target, name }) => [target, name])]);
}

function recorded(read: StoreReader, serviceId: string, replica: Replica): readonly OwnVolume[] {
  return (OWN_VOLUMES.get(read, replica.serviceAnnotations?.name ?? "")?.volumes ?? []).filter(
    (one) =>
      isExpected(read, one.name) &&
      (one.serviceId === serviceId ? !hasOtherUse(replica.spec, one.target) : keepsPath(replica, one.target)),
  );
}

/** Nobody has asked for the loss of a pruned volume, so a deployment has to notice that it is gone. */
function isExpected(read: StoreReader, name: string): boolean {
  return PINS.get(read, name) !== undefined || prunedFrom(read, name) !== undefined;
}

function ownLabel(volumes: OwnVolumes): Readonly<Record<string, string>> | undefined {
  return Object.keys(volumes).length > 0 ? { [OWN_VOLUMES_LABEL]: JSON.stringify(volumes) } : undefined;
}

function withLabels(task: Task, labels: Readonly<Record<string, string>> | undefined): Task {
  const { annotations } = task;
  if (!labels || !annotations) return task;
  return { ...task, annotations: { ...annotations, labels: { ...annotations.labels, ...labels } } };
}
