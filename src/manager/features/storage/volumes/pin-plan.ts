/** Decides to which node a volume is pinned, from the copies that the nodes have reported. The functions are pure. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  VolumeCopy_Kind as CopyKind,
  type VolumeCopy,
  type VolumePin,
} from "../../../../api/generated/tswarm/v1/volume_pins.js";
import type { NodeVolume } from "../../../../api/generated/tswarm/v1/volumes.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { usesVolume, type VolumeUse, volumeBinding, volumeKind } from "../../../../model/volumes/volume-use.js";
import { type StoreReader, slotKey } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import { isOnNode, isOver, stateOf } from "../../../task-rules/task-life.js";
import type { VolumeSurvey } from "./node-survey.js";
import { including, newPin, pinnedTo } from "./records.js";
import { pinnedFor } from "./task-demand.js";

/** A service for which the nodes were asked about a volume. */
export interface PinRequester {
  readonly service: Service;
  readonly use: VolumeUse;
  readonly slot: number;
  /** Whether a task waits for the answer. One that runs already can wait until its own node has answered. */
  readonly isWaiting: boolean;
}

export interface PinQuestion {
  readonly name: string;
  readonly pin: VolumePin | undefined;
  readonly requesters: readonly PinRequester[];
  readonly survey: VolumeSurvey;
  /** Whether nodes that do not answer, but are not down, are still waited for. Those that have run a task on the volume always are. */
  readonly isPatient: boolean;
}

/** The most that a folder without entries takes on the usual file systems. */
const EMPTY_FOLDER_BYTES = 4096;
const KINDS = { local: CopyKind.LOCAL, remote: CopyKind.REMOTE, "per-node": CopyKind.PER_NODE } as const;

export function copyKind(volume: NodeVolume): CopyKind {
  return KINDS[volumeKind(volume)];
}

/** Whether a copy was written by containers that are no tasks, such as Compose's, whatever its pin says. */
export function isOfContainers(copy: NodeVolume | undefined, { serviceIds }: VolumePin, read: StoreReader): boolean {
  return Boolean(copy?.users.length) && copy?.hasFiles !== false && !serviceIds.some((id) => mayStillWrite(id, read));
}

export function planPin(question: PinQuestion, read: StoreReader): VolumePin {
  const { name, pin: before = newPin(name), requesters, survey } = question;
  const serviceIds = before.serviceIds.filter((id) => mayStillWrite(id, read));
  let pin: VolumePin = { ...before, serviceIds };
  if (!keepsNode(pin, survey, read)) pin = withChosenHolder(pin, question, read);
  // Services with several replicas come last, because they follow what is decided for the others.
  for (const requester of requesters.filter(isPinned)) {
    if (requester.isWaiting || !survey.silent.has(pin.nodeId)) pin = withService(pin, requester);
  }
  for (const requester of requesters.filter((one) => !isPinned(one))) {
    const spread = { ...pin, spreadServices: including(pin.spreadServices, serviceName(requester.service)) };
    pin = followsHolder(pin, requester, read) ? withService(pin, requester) : spread;
  }
  return withKindOf(pin, survey.found.get(pin.nodeId));
}

/** Notes in a pin whether its holder's copy is a single file. */
export function withKindOf(pin: VolumePin, copy: NodeVolume | undefined): VolumePin {
  return copy && copy.isFile !== pin.isFile ? { ...pin, isFile: copy.isFile } : pin;
}

/** Whether a service exists, or still has tasks that may be writing. A project's one-off task has its own id here. */
function mayStillWrite(serviceId: string, read: StoreReader): boolean {
  if (read.get("task", serviceId)) return true;
  return read.get("service", serviceId) !== undefined || !read.find("task", "service", serviceId).every(isOver);
}

function isPinned({ use, service }: PinRequester): boolean {
  return volumeBinding(use, service.spec) === "pinned";
}

function withService(pin: VolumePin, { service }: PinRequester): VolumePin {
  return { ...pin, serviceIds: including(pin.serviceIds, service.id) };
}

/**
 * Whether the pin keeps its node. It must even if the volume has vanished while a service named it, so that the node
 * refuses the task instead of starting it empty. A volume that was removed after its services was removed on purpose.
 */
function keepsNode(pin: VolumePin, { found, silent }: VolumeSurvey, read: StoreReader): boolean {
  if (pin.nodeId === "") return false;
  if (pin.moveId !== "") return true;
  const copy = found.get(pin.nodeId);
  if (copy) return copyKind(copy) === CopyKind.LOCAL;
  if (silent.has(pin.nodeId) || !read.get("node", pin.nodeId)) return true;
  if (pin.hasData && pin.serviceIds.length > 0) return true;
  return read.find("task", "node", pin.nodeId).some((task) => isOnNode(task) && usesVolume(task, pin.name));
}

/** Pins a volume that has no node yet to its only copy, or else records the copies among which to choose. */
function withChosenHolder(pin: VolumePin, question: PinQuestion, read: StoreReader): VolumePin {
  const free: VolumePin = { ...pin, nodeId: "", nodeName: "", hasData: false };
  const copies = copiesOf(pin, question, read);
  const wasGivenUp = ({ nodeId }: VolumeCopy) => pin.isReleased && pin.copies.some((copy) => copy.nodeId === nodeId);
  // After an unpin, only a copy that has been made since counts, such as a restored backup.
  const candidates = copies.filter((copy) => !wasGivenUp(copy) && !(pin.isReleased && copy.kind === CopyKind.UNKNOWN));
  const [only, ...others] = candidates;
  const owner = question.requesters.find(isPinned);
  if (only?.kind === CopyKind.LOCAL && others.length === 0) {
    const { usage, hasFiles } = question.survey.found.get(only.nodeId) ?? {};
    const hasStartedEmpty = usage && usage.sizeBytes <= EMPTY_FOLDER_BYTES && !hasFiles;
    const held = { ...pinnedTo(free, read, only.nodeId), nodeName: only.nodeName, hasData: true, hasStartedEmpty };
    if (owner) return pinnedFor(held, owner.use, owner.service);
    if (question.requesters.every((requester) => nodesThatRan(requester, read).length === 0)) return held;
  }
  const prepared = !only && owner && preparedNode(owner, question.survey, read);
  if (prepared) return pinnedFor(pinnedTo(free, read, prepared), owner.use, owner.service);
  if (pin.isReleased && !only) return { ...free, copies: copies.filter(wasGivenUp) };
  // Replicas that spread have a copy on each node, which are not worth recording.
  const isOfInterest =
    question.requesters.length === 0 || owner !== undefined || pin.serviceIds.length > 0 || pin.copies.length > 0;
  return { ...free, isReleased: false, copies: isOfInterest ? copies : [] };
}

/** Chooses a node on which a new directory has been made. Where all suitable nodes have it, the choice is the scheduler's. */
function preparedNode({ service }: PinRequester, { vacant }: VolumeSurvey, read: StoreReader): string | undefined {
  const constraints = vacant?.size && readConstraints(service.spec?.task?.placement?.constraints ?? []);
  if (!constraints) return undefined;
  const suitable = read.all("node").filter((node) => acceptsTasks(node) && nodeMatches(constraints, node));
  const prepared = suitable.map(({ id }) => id).filter((id) => vacant.has(id));
  return prepared.length < suitable.length ? prepared.sort()[0] : undefined;
}

/** Lists the copies that were found, those known from before on nodes that did not answer, and the nodes that may have one. */
function copiesOf(pin: VolumePin, { survey, requesters, isPatient }: PinQuestion, read: StoreReader): VolumeCopy[] {
  const before = new Map(pin.copies.map((copy) => [copy.nodeId, copy]));
  const copy = (nodeId: string, kind: CopyKind, usage?: NodeVolume["usage"]): VolumeCopy => {
    const { services = [], usage: earlier } = before.get(nodeId) ?? {};
    return { nodeId, nodeName: nodeNameOf(read, nodeId), kind, usage: usage ?? earlier, services };
  };
  const copies = [...survey.found].map(([nodeId, volume]) => copy(nodeId, copyKind(volume), volume.usage));
  const ran = new Set(survey.silent.size > 0 ? requesters.flatMap((requester) => nodesThatRan(requester, read)) : []);
  for (const nodeId of survey.silent) {
    if (survey.found.has(nodeId)) continue;
    const known = before.get(nodeId);
    const isAwaited = isPatient && read.get("node", nodeId)?.status?.state !== NodeState.DOWN;
    if (known && (known.kind !== CopyKind.UNKNOWN || pin.isReleased)) copies.push(known);
    else if (isDockerNode(read.get("node", nodeId)?.description)) {
      // Such a node will never answer, so its tasks tell whether it has a copy.
      const hasCopy = read
        .find("task", "node", nodeId)
        .some((task) => hasContainer(task) && usesVolume(task, pin.name));
      if (hasCopy) copies.push(copy(nodeId, CopyKind.LOCAL));
    } else if (ran.has(nodeId) || (isAwaited && requesters.some(isPinned))) copies.push(copy(nodeId, CopyKind.UNKNOWN));
  }
  // A service whose own copy was on a node that has been removed must not take that of another service.
  for (const known of before.values()) {
    if (known.services.length > 0 && !read.get("node", known.nodeId)) copies.push(known);
  }
  return copies.sort((a, b) => a.nodeName.localeCompare(b.nodeName) || a.nodeId.localeCompare(b.nodeId));
}

/** Whether the replicas of a service go to the volume's holder. They do unless they have copies of their own, or nothing else is pinned to it. */
function followsHolder(pin: VolumePin, requester: PinRequester, read: StoreReader): boolean {
  if (pin.nodeId !== "") return nodesThatRan(requester, read).every((nodeId) => nodeId === pin.nodeId);
  return pin.serviceIds.length > 0 && (pin.isReleased || pin.copies.length === 0);
}

/** Lists the nodes on which the service has had a task with the volume, as far as the task history reaches. */
function nodesThatRan({ service, use, slot }: PinRequester, read: StoreReader): readonly string[] {
  const tasks = use.isPerSlot
    ? read.find("task", "slot", slotKey(service.id, slot))
    : read.find("task", "service", service.id);
  return tasks
    .filter((task) => task.nodeId !== "" && stateOf(task) >= TaskState.ASSIGNED && usesVolume(task, use.name))
    .map(({ nodeId }) => nodeId);
}

/** Whether a task's container was created, and its volumes with it. */
export function hasContainer({ nodeId, status }: Task): boolean {
  return nodeId !== "" && status?.runtimeStatus?.$case === "container" && status.runtimeStatus.value.containerId !== "";
}
