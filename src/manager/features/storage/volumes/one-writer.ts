/** Keeps two database servers from writing one copy of a volume, which would corrupt it. It only reads the store. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeCopy_Kind as CopyKind, type VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { compareTimes } from "../../../../api/time.js";
import { EVICTED_LABEL, EXCLUSIVE_LABEL, OWN_COPY_LABEL } from "../../../../model/labels/task-label.js";
import { clashes, isOneCopy, type ServerVolume, serverVolumes } from "../../../../model/volumes/database-servers.js";
import { runsOneServer, tasksAtOnce, type VolumeUse, volumeUses } from "../../../../model/volumes/volume-use.js";
import { type StoreReader, taskSlotKey } from "../../../../store/tables.js";
import { createdMs } from "../../../orchestrator/slot.js";
import { hasEnded, isOnNode, isWanted, stateOf } from "../../../task-rules/task-life.js";
import { PINS } from "./records.js";
import { isServedShare } from "./sole-servers.js";

/** Another server's task that has one of a task's volumes. */
export interface RivalServer {
  readonly task: Task;
  readonly volume: string;
  /** The node whose copy it has. */
  readonly nodeId: string;
  /** Whether the task has to wait for it. Otherwise the task may use the copy of another node. */
  readonly blocks: boolean;
}

type User = Pick<RivalServer, "task" | "nodeId">;

/** @param bound the pins that bind the task */
export function rivalsOf(
  read: StoreReader,
  task: Task,
  service: Service,
  bound: readonly VolumePin[],
): readonly RivalServer[] {
  return serverVolumes(task, service).flatMap((volume) => {
    const pin = bound.find(({ name }) => name === volume.name);
    const isRemote =
      pin?.copies.some(({ kind }) => kind === CopyKind.REMOTE) ||
      isOneCopy(volume, service.spec) ||
      isServedShare(read, volume.name);
    const nodeId = isRemote ? "" : pin?.nodeId || task.nodeId;
    const candidates = nodeId === "" ? read.all("task") : read.find("task", "node", nodeId);
    const servers = candidates.filter((other) => stateOf(other) >= TaskState.ASSIGNED && serves(read, other, volume));
    const live = servers.filter(isOnNode).map((other) => ({ task: other, nodeId: other.nodeId }));
    const users =
      live.length > 0 || pin?.isReleased || task.slot === 0 ? live : restartingServers(read, servers, volume, pin);
    const awaited = users.length === 0 ? serverToUpdate(read, task, volume, service) : undefined;
    if (awaited) return [{ task: awaited, nodeId: awaited.nodeId, volume: volume.name, blocks: true }];
    return users
      .filter((user) => !isOrchestrated(read, task, user.task, isRemote))
      .map((user) => ({
        ...user,
        volume: volume.name,
        blocks: isRemote || nodeId !== "" || (!pin && needsCopyOf(read, task, user, volume, service)),
      }));
  });
}

/** Whether a replica already has a copy apart from the pinned one, as from a time when its service's replicas spread. */
export function hasOwnCopy(read: StoreReader, task: Task, use: VolumeUse, { spec }: Service): boolean {
  if ((tasksAtOnce(spec) ?? 0) <= 1 || !runsOneServer(use, spec)) return false;
  const last = lastPlacedTask(read, task);
  if (!last || last.desiredState === TaskState.REMOVE || last.nodeId === PINS.get(read, use.name)?.nodeId) return false;
  const labels = last.annotations?.labels ?? {};
  const wasPinned = labels[EXCLUSIVE_LABEL] !== undefined && labels[OWN_COPY_LABEL] === undefined;
  // A move or a restore evicts the tasks on the pinned copy, and then takes the pin to another node.
  return !wasPinned && labels[EVICTED_LABEL] === undefined && volumeUses(last).some(({ name }) => name === use.name);
}

/** Finds the newest task of a task's slot that has had a node. */
export function lastPlacedTask(read: StoreReader, task: Task): Task | undefined {
  const placed = read.find("task", "slot", taskSlotKey(task)).filter(({ nodeId }) => nodeId !== "");
  return placed.sort((a, b) => createdMs(b) - createdMs(a))[0];
}

function serves(read: StoreReader, task: Task, volume: ServerVolume): boolean {
  return serverVolumes(task, read.get("service", task.serviceId)).some((own) => clashes(volume, own));
}

/** Finds the replacement of the server that last had the volume. It must get it back after a crash, backup or move. */
function restartingServers(
  read: StoreReader,
  ended: readonly Task[],
  volume: ServerVolume,
  pin: VolumePin | undefined,
): readonly User[] {
  // After a move, the last task is on the former holder.
  const pinned = pin?.nodeId ? pin.serviceIds.flatMap((id) => read.find("task", "service", id)) : [];
  const moved = pinned.filter((task) => task.nodeId !== "" && hasEnded(task) && serves(read, task, volume));
  const [last] = [...ended, ...moved].sort((a, b) => compareTimes(b.meta?.updatedAt, a.meta?.updatedAt));
  if (!last || last.jobIteration || last.slot === 0) return [];
  const slot = read.find("task", "slot", taskSlotKey(last));
  const next = slot.filter((task) => isWanted(task) && !isOnNode(task) && serves(read, task, volume));
  return next.map((task) => ({ task, nodeId: pin?.nodeId || last.nodeId }));
}

/**
 * Finds the service's server that an update has yet to bring to this volume. If an added replica took the volume first,
 * that server could never be replaced, and the two would answer under one name with different data.
 */
function serverToUpdate(read: StoreReader, task: Task, volume: ServerVolume, service: Service): Task | undefined {
  if (!runsOneServer(volume, service.spec) || !read.get("task", task.id) || lastPlacedTask(read, task))
    return undefined;
  // The slot's last task stands for one that waits for a node, as during a backup.
  return read
    .find("task", "service", service.id)
    .flatMap((other) => (isWanted(other) && lastPlacedTask(read, other)) || [])
    .find((last) => serverVolumes(last, service).length > 0 && !serves(read, last, volume));
}

/** Whether the orchestrator already makes the task wait for the other, so that it may get its node and image now. */
function isOrchestrated(read: StoreReader, task: Task, other: Task, isRemote: boolean): boolean {
  if (other.serviceId !== task.serviceId) return false;
  const isInSlot = taskSlotKey(other) === taskSlotKey(task);
  // In a dry run, the first task counts as the replacement of the running one, whatever its slot.
  if (!read.get("task", task.id)) return isInSlot || task.slot <= 1;
  if (!isInSlot) return false;
  const isHeld = task.desiredState === TaskState.READY;
  return isHeld || !isOnNode(other) || (isRemote && read.get("node", other.nodeId)?.status?.state === NodeState.DOWN);
}

/** Whether a task without a pin would lack its data on any other node than its rival's. */
function needsCopyOf(read: StoreReader, task: Task, rival: User, volume: ServerVolume, { spec }: Service): boolean {
  if (!runsOneServer(volume, spec) || taskSlotKey(rival.task) === taskSlotKey(task)) return false;
  const last = lastPlacedTask(read, task);
  return last ? last.nodeId === rival.nodeId : rival.task.serviceId === task.serviceId;
}
