/** Decides where a task's volumes let it run, and records the holder of new volumes. The functions read the store and nothing else. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeCopy_Kind as CopyKind, type VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import {
  EXCLUSIVE_LABEL,
  EXISTING_VOLUMES_LABEL,
  NEW_FILES_LABEL,
  OWN_COPY_LABEL,
  taskLabel,
  VOLUMES_FROM_LABEL,
} from "../../../../model/labels/task-label.js";
import type { Hold } from "../../../../model/status/refusal.js";
import { serverVolumes } from "../../../../model/volumes/database-servers.js";
import { keepsVolumes } from "../../../../model/volumes/replica-volumes.js";
import { bindsData } from "../../../../model/volumes/unpinned-data.js";
import { directoryVolumeName } from "../../../../model/volumes/volume-directories.js";
import {
  AT_MOST_ONE_LABEL,
  atMostOneSetting,
  namesVolumes,
  type VolumeUse,
  volumeBinding,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import { nameKey, type StoreReader, taskSlotKey } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import type { RecordWriter } from "../../../resource-records.js";
import { isOnNode, isOver, isWanted } from "../../../task-rules/task-life.js";
import { volumeDonor } from "../../../task-rules/task-succession.js";
import { awaitsAnswer, type DirectoryTie, tiesOf } from "./directory-ties.js";
import { isExclusive } from "./exclusive-slots.js";
import { serviceOf, writerBefore } from "./one-off-writers.js";
import { hasOwnCopy, type RivalServer, rivalsOf } from "./one-writer.js";
import { replicaLabels, withOwnVolumes } from "./own-volumes.js";
import { including, newPin, PINS, pinnedTo } from "./records.js";
import { isSoleServer } from "./sole-servers.js";
import {
  doubtHold,
  formerTaskReason,
  frozenReason,
  rivalReason,
  runWriterReason,
  splitReason,
  tieReason,
  undecidedReason,
  writerReason,
} from "./wait-reasons.js";

/** A volume that binds a task, with its pin. */
export interface BoundVolume {
  readonly use: VolumeUse;
  readonly pin: VolumePin;
}

export interface VolumeDemand {
  readonly volumes: readonly BoundVolume[];
  /** Set while the task must not be placed: the reason, which is empty for a short wait that needs no explanation. */
  readonly waits?: Hold | "";
  /** The task that has to end first. */
  readonly blocker?: Task;
  /** The only nodes that may run the task, and the volume that demands it. */
  readonly only?: { readonly nodeIds: readonly string[]; readonly pin: VolumePin };
  /** The unpinned volumes. They must start empty, so nodes with a copy of one must not run the task. */
  readonly startingEmpty?: readonly VolumePin[];
  /** The other servers on its volumes, whose nodes must not run the task. */
  readonly rivals?: readonly RivalServer[];
  /** The directory that keeps the task on its node. */
  readonly tie?: DirectoryTie;
  /** Whether the task may for now run only on its predecessor's node, which has yet to say what was written there. */
  readonly awaitsAnswer?: boolean;
  readonly isExclusive: boolean;
}

const NO_DEMAND: VolumeDemand = { volumes: [], isExclusive: false };
const UNSURVEYED: VolumeDemand = { ...NO_DEMAND, waits: "" };

/**
 * Determines what a task's volumes demand of its node.
 * @param awaitsSurveys whether a volume counts as unknown until the nodes have been asked about it; otherwise one without a pin is new
 */
export function volumeDemand(read: StoreReader, stored: Task, awaitsSurveys: boolean): VolumeDemand {
  const task = withOwnVolumes(read, stored);
  const service = serviceOf(read, task);
  // The task of a service that was just removed is about to be stopped. On another node it would create its volumes anew.
  if (!service) return task.serviceId === "" ? NO_DEMAND : UNSURVEYED;
  const blocker = atMostOneSetting(service.spec) || isSoleServer(read, service) ? formerTask(task, read) : undefined;
  if (blocker) return { ...NO_DEMAND, blocker, waits: formerTaskReason(blocker.id, nodeNameOf(read, blocker.nodeId)) };
  const writer = writerBefore(read, task);
  if (writer) return { ...NO_DEMAND, blocker: writer.task, waits: runWriterReason(read, writer) };
  const volumes: BoundVolume[] = [];
  for (const use of volumeUses(task)) {
    if (hasOwnCopy(read, task, use, service)) continue;
    const known = PINS.get(read, use.name);
    const role = roleOf(use, known, service);
    if (role === "unknown" && awaitsSurveys) return UNSURVEYED;
    const isBound = role === "bound" || (role === "unknown" && (known?.nodeId || isPinned(use, service)));
    if (isBound) volumes.push({ use, pin: known ?? newPin(use.name) });
  }
  const writesPinned = volumes.some(({ use, pin }) => use.isWritable && isPinned(use, service) && !isRemote(pin));
  let demand: VolumeDemand = { volumes, isExclusive: isExclusive(read, service, task.slot, writesPinned) };
  for (const volume of volumes) {
    demand = withDemandOf(demand, volume, task, read);
    if (demand.waits !== undefined) return demand;
  }
  for (const tie of tiesOf(read, service)) {
    const { nodeId, path } = tie;
    if (demand.only && !demand.only.nodeIds.includes(nodeId))
      return { ...demand, waits: tieReason(read, tie, `does not have volume ${demand.only.pin.name}`) };
    const pin = demand.only?.pin ?? newPin(directoryVolumeName(path));
    demand = { ...demand, tie, only: { nodeIds: [nodeId], pin } };
  }
  if (awaitsSurveys && awaitsAnswer(read, task, service)) demand = { ...demand, awaitsAnswer: true };
  const pins = volumes.map(({ pin }) => pin);
  const rivals = rivalsOf(read, task, service, pins);
  if (rivals.length === 0) return demand;
  const first = rivals.find(({ blocks }) => blocks);
  return { ...demand, rivals, waits: first && rivalReason(read, task, first) };
}

/** Whether {@link volumeDemand} can have anything to say about a task. It is cheap enough to ask for every task. */
export function mayHaveDemand(task: Task): boolean {
  const { spec, serviceAnnotations } = task;
  return (
    keepsVolumes(task) ||
    namesVolumes(spec, serviceAnnotations) ||
    bindsData(spec) ||
    serviceAnnotations?.labels[AT_MOST_ONE_LABEL] !== undefined
  );
}

/** Finds a task that is still stopping in this slot of a removed service of the same name, as after `stack rm` and a deployment. */
function formerTask(task: Task, read: StoreReader): Task | undefined {
  const namesakes = read.find("task", "label", nameKey(taskLabel(task)));
  return namesakes.find((other) => other.serviceId !== task.serviceId && isOnNode(other));
}

/** Whether a volume binds a service's tasks; "unknown" until the nodes have been asked about it for this service. */
export function roleOf(use: VolumeUse, pin: VolumePin | undefined, service: Service): "bound" | "free" | "unknown" {
  const binding = volumeBinding(use, service.spec);
  if (binding === "free") return "free";
  if (binding === "shared" && pin?.spreadServices.includes(serviceName(service))) return "free";
  if (!pin?.serviceIds.includes(service.id)) return "unknown";
  return pin.copies.some(({ kind }) => kind === CopyKind.PER_NODE) ? "free" : "bound";
}

function isPinned(use: VolumeUse, { spec }: Service): boolean {
  return volumeBinding(use, spec) === "pinned";
}

function isRemote({ copies }: VolumePin): boolean {
  return copies.some(({ kind }) => kind === CopyKind.REMOTE);
}

/** Adds what one volume demands. */
function withDemandOf(demand: VolumeDemand, volume: BoundVolume, task: Task, read: StoreReader): VolumeDemand {
  const { pin } = volume;
  if (pin.isFrozen) return { ...demand, waits: frozenReason(pin, read) };
  const doubt = doubtHold(pin, read);
  if (doubt) return { ...demand, waits: doubt };
  if (pin.isReleased) return { ...demand, startingEmpty: [...(demand.startingEmpty ?? []), pin] };
  if (pin.nodeId === "" && pin.copies.length === 0) return demand;
  const nodeIds = nodesWith(pin, task.serviceAnnotations?.name ?? "");
  if (!nodeIds) return { ...demand, waits: undecidedReason(pin) };
  const blocker = demand.isExclusive && !isRemote(pin) ? otherWriter(volume, task, nodeIds, read) : undefined;
  if (blocker) {
    return { ...demand, blocker, waits: writerReason(pin.name, blocker.id, nodeNameOf(read, blocker.nodeId)) };
  }
  const { only } = demand;
  if (!only) return { ...demand, only: { nodeIds, pin } };
  const common = only.nodeIds.filter((nodeId) => nodeIds.includes(nodeId));
  if (common.length === 0) return { ...demand, waits: splitReason(only.pin, pin, read) };
  return { ...demand, only: { nodeIds: common, pin: isRemote(pin) ? only.pin : pin } };
}

/** Returns the nodes on which a service finds the volume's data; undefined when the operator has to choose. */
function nodesWith(pin: VolumePin, service: string): readonly string[] | undefined {
  if (pin.nodeId !== "") return [pin.nodeId];
  if (isRemote(pin)) return pin.copies.filter(({ kind }) => kind === CopyKind.REMOTE).map(({ nodeId }) => nodeId);
  const own = pin.copies.filter(({ services }) => services.includes(service));
  return own.length === 1 ? [own[0]!.nodeId] : undefined;
}

/**
 * Finds a task that is still stopping on the volume, and that the orchestrator does not wait for because it is not in the same slot: one of a
 * removed service, as after `stack rm`, or of another slot of this service, as after scaling to zero.
 */
function otherWriter(
  { use, pin }: BoundVolume,
  task: Task,
  nodeIds: readonly string[],
  read: StoreReader,
): Task | undefined {
  for (const serviceId of pin.serviceIds) {
    const isOwn = serviceId === task.serviceId;
    if (isOwn ? use.isPerSlot : read.get("service", serviceId)) continue;
    const writer = read.find("task", "service", serviceId).find((other) => {
      if (isOver(other) || !nodeIds.includes(other.nodeId)) return false;
      if (isOwn && (other.slot === task.slot || isWanted(other))) return false;
      return volumeUses(other).some(({ name, isWritable }) => name === pin.name && isWritable);
    });
    if (writer) return writer;
  }
  return undefined;
}

export function allowsNode({ waits, only, startingEmpty, rivals }: VolumeDemand, nodeId: string): boolean {
  if (rivals?.some((rival) => rival.nodeId === nodeId)) return false;
  if (waits !== undefined || (only && !only.nodeIds.includes(nodeId))) return false;
  return !startingEmpty?.some(({ copies }) => copies.some((copy) => copy.nodeId === nodeId));
}

/**
 * Pins a task's new volumes to the node that it is being assigned to.
 * @returns the labels that the task gets
 */
export function claimVolumes(
  tx: RecordWriter,
  task: Task,
  demand: VolumeDemand,
  nodeId: string,
): Readonly<Record<string, string>> {
  const existing: string[] = [];
  for (const { use, pin } of demand.volumes) {
    if (pin.hasData) existing.push(pin.name);
    if (pin.nodeId !== "" || (pin.copies.length > 0 && !pin.isReleased)) continue;
    const held = { ...pinnedTo(pin, tx, nodeId), hasStartedEmpty: true };
    PINS.put(tx, pinnedFor(held, use, serviceOf(tx, task)!));
  }
  const labels: Record<string, string> = { ...replicaLabels(tx, task, nodeId) };
  if (existing.length > 0) labels[EXISTING_VOLUMES_LABEL] = existing.join();
  const newFiles = demand.volumes.flatMap(({ pin }) => (pin.isFile && !pin.hasData ? pin.name : []));
  if (newFiles.length > 0) labels[NEW_FILES_LABEL] = newFiles.join();
  const served = serverVolumes(task, tx.get("service", task.serviceId));
  if (demand.isExclusive || served.length > 0) labels[EXCLUSIVE_LABEL] = "true";
  if (served.some(({ name }) => !demand.volumes.some(({ pin }) => pin.name === name))) labels[OWN_COPY_LABEL] = "true";
  const donor = volumeDonor(tx.find("task", "slot", taskSlotKey(task)));
  if (donor?.nodeId === nodeId) labels[VOLUMES_FROM_LABEL] = donor.id;
  return labels;
}

/** Records the service for which a volume is pinned: if it gets several replicas later, they spread as those of any service with a shared name do. */
export function pinnedFor(pin: VolumePin, use: VolumeUse, service: Service): VolumePin {
  if (use.isPerSlot || !isPinned(use, service)) return pin;
  return { ...pin, spreadServices: including(pin.spreadServices, serviceName(service)) };
}
