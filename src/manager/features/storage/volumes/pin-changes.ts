/** What `tsctl volume pin`, `volume release` (which unpins) and `volume rm` do to the pin of a volume. */

import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  VolumeCopy_Kind as CopyKind,
  VolumeMove_Phase as Phase,
  VolumeCopy,
  type VolumePin,
} from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { taskLabel } from "../../../../model/labels/task-label.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import { directoryOf, movingByRestore } from "../../../../model/volumes/volume-directories.js";
import { failedPrecondition, notFound } from "../../../../rpc/status-error.js";
import type { RandomBytes } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { hostnameOf, nodeNameOf } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import type { RecordWriter } from "../../../resource-records.js";
import { isRehearsal } from "../../../state-restore.js";
import { isWanted, statusAt } from "../../../task-rules/task-life.js";
import { restorable } from "../backups/restorable.js";
import type { VolumeSurvey } from "./node-survey.js";
import { copyKind, isOfContainers, withKindOf } from "./pin-plan.js";
import { MOVES, newPin, PINS, pinnedTo } from "./records.js";
import { checkUnlocked } from "./volume-lock.js";
import { followsVolumes, liveUsers, restartElsewhere } from "./volume-users.js";
import { copiesText } from "./wait-reasons.js";

export interface PinChange {
  readonly name: string;
  readonly survey: VolumeSurvey;
  readonly random: RandomBytes;
  readonly nowMs: number;
}

/** Pins a volume to a node's copy; tasks on other copies restart there. @returns warnings @throws StatusError */
export function pinTo(tx: Transaction, nodeId: string, change: PinChange): readonly string[] {
  const { name, survey, random, nowMs } = change;
  const node = existing(tx, "node", nodeId);
  const where = `node ${hostnameOf(node)}`;
  const pin = unlockedPin(tx, name) ?? newPin(name);
  const copy = survey.found.get(nodeId);
  // Docker's nodes cannot be asked, so the operator is trusted that the copy exists.
  const isUnchecked = isDockerNode(node.description);
  if (!copy && !isUnchecked) {
    if (survey.silent.has(nodeId)) throw failedPrecondition(`${where} did not report whether it has volume ${name}`);
    const how = directoryOf(name)
      ? movingByRestore(name, hostnameOf(node))
      : `run "tsctl volume move ${name} --to ${hostnameOf(node)}"`;
    throw notFound(`${where} has no volume ${name}; to move the data there, ${how}`);
  }
  if (copy && copyKind(copy) !== CopyKind.LOCAL)
    throw failedPrecondition(
      `volume ${name} on ${where} cannot be pinned, because it is remote (such as NFS) or separate on each node; tasks can use such a volume on any node`,
    );
  if (isLeftByMove(tx, name, nodeId)) {
    throw failedPrecondition(
      `cannot pin volume ${name} to ${where}, because the copy on that node is left over from a move and is being cleaned up; to bring the data to that node, use "tsctl volume move" when the cleanup has finished`,
    );
  }
  const users = tiedUsers(tx, pin).filter((task) => task.nodeId !== nodeId);
  const warnings = giveUpUnreachable(tx, users, change);
  for (const task of users.filter((one) => isReachable(tx, one.nodeId) && isWanted(one))) {
    restartElsewhere(tx, task.id, `its volume ${name} was pinned to ${where}`, random, nowMs);
    warnings.push(
      `task ${taskLabel(task)} restarts on ${where}, with the data that is on that node; ` +
        `what the task wrote on ${nodeNameOf(tx, task.nodeId)} stays there, and is not copied`,
    );
  }
  if (isUnchecked) warnings.push(`${where} runs Docker, which creates volume ${name} empty if it is not there`);
  const ofData = isOfContainers(copy, pin, tx) && { hasStartedEmpty: undefined };
  PINS.put(tx, { ...withKindOf(pinnedTo(pin, tx, nodeId), copy), hasData: true, ...ofData });
  return warnings;
}

/** Unpins a volume, so that its next task starts empty. No copy is deleted. @returns warnings @throws StatusError */
export function unpin(tx: Transaction, change: PinChange): readonly string[] {
  const { name, survey } = change;
  const pin = unlockedPin(tx, name);
  if (!pin || isRemoteOrPerNode(pin) || (pin.nodeId === "" && pin.copies.length === 0 && !pin.isReleased)) {
    throw notFound(`volume ${name} is not pinned to a node; to list the volumes, run "tsctl volume ls"`);
  }
  const users = tiedUsers(tx, pin);
  const wanted = users.filter((task) => isReachable(tx, task.nodeId) && isWanted(task));
  const running = wanted.find(({ nodeId }) => survey.found.has(nodeId) || survey.silent.has(nodeId));
  if (running) {
    const service = running.serviceAnnotations?.name;
    throw failedPrecondition(
      `volume ${name} is in use by task ${taskLabel(running)} on node ${nodeNameOf(tx, running.nodeId)}; ` +
        `to stop the service first, run "tsctl service scale ${service}=0"`,
    );
  }
  const known = pin.nodeId === "" ? pin.copies : [VolumeCopy.fromPartial(pin)];
  const mayHaveCopy = (nodeId: string) =>
    known.some((copy) => copy.nodeId === nodeId) || isLeftByMove(tx, name, nodeId);
  const nodeIds = new Set([...survey.found.keys(), ...[...survey.silent].filter(mayHaveCopy)]);
  const copies = [...nodeIds].map((nodeId) => VolumeCopy.fromPartial({ nodeId, nodeName: nodeNameOf(tx, nodeId) }));
  const warnings = giveUpUnreachable(tx, users, change);
  // A task whose node lacks the volume so far would create it there, beside the copy that the next task gets.
  for (const { id } of wanted) restartElsewhere(tx, id, `its volume ${name} was released`, change.random, change.nowMs);
  const removed = known.find(({ nodeId }) => !tx.get("node", nodeId));
  // A rehearsal lacks production's nodes, and nobody must be told to switch those off.
  if (removed && !isRehearsal(tx)) warnings.push(mayBeWriting(removed.nodeName, name));
  const removing = directoryOf(name) ? "on the host" : 'with "tsctl volume rm"';
  if (copies.length > 0) warnings.push(`the data stays on ${copiesText(copies)}, until you remove it ${removing}`);
  const backup = restorable(tx, name);
  if (backup)
    warnings.push(
      `target ${backup.target} has backups of volume ${name}; to restore a backup, run "${backup.command}"`,
    );
  PINS.put(tx, {
    ...pin,
    nodeId: "",
    nodeName: "",
    hasData: false,
    isReleased: true,
    copies,
    recoveryDoubt: undefined,
  });
  return warnings;
}

/** Updates a pin after a node has said that its copy is gone. */
export function forgetCopy(tx: RecordWriter, name: string, nodeId: string): void {
  const pin = PINS.get(tx, name);
  if (pin?.moveId !== "") return;
  if (pin.nodeId === nodeId) {
    // The removed copy may have been an unrelated one of the same name, so the pin stays.
    if (pin.doubt) PINS.put(tx, { ...pin, doubt: undefined });
    else if (liveUsers(tx, nodeId, [name]).every((task) => isOfRemovedService(tx, task))) PINS.remove(tx, name);
    else PINS.put(tx, { ...pin, hasData: false, lineage: undefined, copyId: undefined });
  } else if (pin.copies.some((copy) => copy.nodeId === nodeId)) {
    // Without its services, the pin is decided anew when the next task needs it.
    PINS.put(tx, { ...pin, copies: pin.copies.filter((copy) => copy.nodeId !== nodeId), serviceIds: [] });
  }
}

/** A node can remove a volume before it has reported that the last task of a removed service has ended. */
function isOfRemovedService(read: StoreReader, { serviceId }: Task): boolean {
  return serviceId !== "" && !read.get("service", serviceId);
}

function unlockedPin(read: StoreReader, name: string): VolumePin | undefined {
  checkUnlocked(read, name);
  return PINS.get(read, name);
}

function isLeftByMove(read: StoreReader, name: string, nodeId: string): boolean {
  return MOVES.all(read).some(({ phase, volumes, fromNodeId, toNodeId }) => {
    const isThere = phase === Phase.SWITCHED ? fromNodeId === nodeId : phase === Phase.FAILED && toNodeId === nodeId;
    return isThere && volumes.some((volume) => volume.name === name);
  });
}

/** Lists the live tasks that are on a copy of the volume because of its pin. */
function tiedUsers(read: StoreReader, { name, nodeId, copies }: VolumePin): readonly Task[] {
  const nodeIds = nodeId === "" ? copies.map((copy) => copy.nodeId) : [nodeId];
  return nodeIds.flatMap((id) => liveUsers(read, id, [name])).filter((task) => followsVolumes(task, [name], read));
}

export function isReachable(read: StoreReader, nodeId: string): boolean {
  return read.get("node", nodeId)?.status?.state === NodeState.READY;
}

/** Marks the tasks on unreachable nodes as ended, so that replacements can start. @returns warnings */
export function giveUpUnreachable(
  tx: Transaction,
  users: readonly Task[],
  { name, random, nowMs }: Omit<PinChange, "survey">,
): string[] {
  const lost = users.filter(({ nodeId }) => !isReachable(tx, nodeId));
  const message = `its copy of volume ${name} was abandoned`;
  for (const { id } of lost) {
    restartElsewhere(tx, id, message, random, nowMs);
    const task = tx.get("task", id)!;
    tx.update("task", { ...task, status: statusAt(task.status, { state: TaskState.ORPHANED, message }, nowMs) });
  }
  return [...new Set(lost.map(({ nodeId }) => mayBeWriting(nodeNameOf(tx, nodeId), name)))];
}

export function mayBeWriting(nodeName: string, name: string): string {
  return (
    `node ${nodeName} is unreachable, and a task there may still be writing to its copy of volume ${name}; ` +
    "make sure that the host is off"
  );
}
