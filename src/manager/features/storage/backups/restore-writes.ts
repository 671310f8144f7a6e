/** Records the progress of a restore, in one transaction with what that means for its pin and tasks. */
import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeRestore_Phase as Phase, type VolumeRestore } from "../../../../api/generated/tswarm/v1/restores.js";
import type { VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { timestampOf } from "../../../../api/time.js";
import { isDump } from "../../../../model/backups/health.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import type { RandomBytes } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { nodeNameOf } from "../../../calls/names.js";
import { addExtension } from "../../../resource-records.js";
import { stateOf } from "../../../task-rules/task-life.js";
import { giveUpUnreachable, isReachable } from "../volumes/pin-changes.js";
import { newPin, PINS, pinnedTo } from "../volumes/records.js";
import { locked, unlocked } from "../volumes/volume-lock.js";
import { liveUsers, restartElsewhere } from "../volumes/volume-users.js";
import { noteLoad, noteUnreadable } from "./bad-backups.js";
import { noteRestored } from "./data-lineage.js";
import { isRestoring, RESTORES } from "./records.js";
import { activePeers } from "./restore-budget-members.js";
import { whyNoSwitch } from "./restore-plan.js";
import { runningSchemaMigrations } from "./restore-schema-migrations.js";

export interface RandomAndTime {
  readonly random: RandomBytes;
  readonly nowMs: number;
}

/** Records a new restore, and locks its volume. */
export function beginRestore(tx: Transaction, restore: VolumeRestore): void {
  addExtension(tx, RESTORES.kind);
  RESTORES.put(tx, restore);
  const pin = PINS.get(tx, restore.volume) ?? newPin(restore.volume);
  // A task that started meanwhile would create an empty volume, and what it wrote there would be put aside.
  const isFrozen = pin.nodeId === "" && pin.copies.length === 0 && restore.fromNodeId === "";
  PINS.put(tx, { ...locked(pin, "restore", restore.id), isFrozen: isFrozen || pin.isReleased });
}

/** Lists the tasks that use the volume and have not ended. */
export function usersOf(read: StoreReader, restore: VolumeRestore): readonly Task[] {
  return copyNodeIds(read, restore).flatMap((nodeId) => liveUsers(read, nodeId, [restore.volume]));
}

/** Whether a task is on a node that the operator has confirmed as lost. If that node is back, the task is stopped. */
export function isGivenUp(read: StoreReader, { lostNodeIds }: VolumeRestore, { nodeId }: Task): boolean {
  return lostNodeIds.includes(nodeId) && !isReachable(read, nodeId);
}

/**
 * Returns the service whose schema migration a restore must not cut short. While no task runs on the volume, a
 * migration changes nothing in it, and may itself be waiting for the restore.
 */
export function awaitedMigration(read: StoreReader, restore: VolumeRestore): string | undefined {
  const isInUse = usersOf(read, restore).some(
    (task) => stateOf(task) === TaskState.RUNNING && isReachable(read, task.nodeId),
  );
  return isInUse ? runningSchemaMigrations(read, restore.volume)[0] : undefined;
}

/** Takes a restore to another phase. Nothing is written when it has changed meanwhile, as when it was cancelled. */
export function writeRestore(
  tx: Transaction,
  seen: VolumeRestore,
  change: Pick<VolumeRestore, "phase"> & Partial<VolumeRestore>,
  moment: RandomAndTime,
  nodeFailure?: Error,
): void {
  if (RESTORES.get(tx, seen.id)?.phase !== seen.phase) return;
  if (change.phase === Phase.STOPPING && awaitedMigration(tx, seen)) return;
  const error = isRestoring(seen) && change.phase !== Phase.FAILED ? whyMustFail(tx, seen, change.phase) : undefined;
  const outcome = error === undefined ? change : { phase: Phase.FAILED, error };
  const restore = { ...seen, ...outcome, since: timestampOf(moment.nowMs) };
  const pin = PINS.get(tx, restore.volume);
  RESTORES.put(tx, restore);
  if (nodeFailure) noteUnreadable(tx, { volume: restore.source, target: restore.target }, nodeFailure);
  if (restore.loader && change.phase === Phase.STOPPING) noteLoad(tx, restore, moment.nowMs);
  if (pin?.moveId !== restore.id) return;
  if (restore.phase === Phase.STOPPING) {
    PINS.put(tx, { ...pin, isFrozen: true });
    stopUsers(tx, restore, moment);
  } else if (restore.phase === Phase.SWITCHED) switchPin(tx, restore, pin, moment);
  else if (restore.phase === Phase.FAILED) unlockAfterFailure(tx, pin);
}

/** Tasks on a lost node are left alone until the switch, so that they run on if the restore fails and the node returns. */
export function stopUsers(tx: Transaction, restore: VolumeRestore, { random, nowMs }: RandomAndTime): void {
  for (const task of usersOf(tx, restore)) {
    if (isGivenUp(tx, restore, task)) continue;
    restartElsewhere(tx, task.id, `its volume ${restore.volume} is being restored`, random, nowMs);
  }
}

function switchPin(tx: Transaction, restore: VolumeRestore, pin: VolumePin, moment: RandomAndTime): void {
  const { volume, source, target, snapshot, nodeId, lostNodeIds, oldCopies } = restore;
  stopUsers(tx, restore, moment);
  const lost = usersOf(tx, restore).filter((task) => isGivenUp(tx, restore, task));
  giveUpUnreachable(tx, lost, { name: volume, ...moment });
  const left = [...new Set([...lostNodeIds, ...pin.copies.map((copy) => copy.nodeId)])]
    .filter((id) => id !== nodeId && tx.get("node", id) && !oldCopies.some((copy) => copy.nodeId === id))
    .map((id) => ({ nodeId: id, nodeName: nodeNameOf(tx, id), isRenamed: false }));
  RESTORES.put(tx, { ...restore, oldCopies: [...oldCopies, ...left] });
  const times = { backupTime: snapshot!.time, time: timestampOf(moment.nowMs) };
  const isFile = snapshot!.file && directoryOf(volume) && (!isDump(snapshot) || restore.loader);
  const data = { hasData: true, hasStartedEmpty: undefined, restore: times, ...(isFile && { isFile: true }) };
  PINS.put(tx, { ...unlocked(pinnedTo(pin, tx, nodeId)), ...data });
  if (source === volume) noteRestored(tx, volume, target, snapshot!);
  // The operator will load this dump by hand into the volume that started empty, so stop reporting that start.
  const dumped = isDump(snapshot) && !restore.loader && PINS.get(tx, source);
  if (dumped) PINS.put(tx, { ...dumped, hasStartedEmpty: undefined });
}

function unlockAfterFailure(tx: Transaction, pin: VolumePin): void {
  const { nodeId, isReleased, copies, serviceIds, spreadServices } = pin;
  const isBlank = nodeId === "" && !isReleased && copies.length + serviceIds.length + spreadServices.length === 0;
  if (isBlank) PINS.remove(tx, pin.name);
  else PINS.put(tx, unlocked(pin));
}

function copyNodeIds(read: StoreReader, { volume, nodeId, fromNodeId }: VolumeRestore): readonly string[] {
  const pin = PINS.get(read, volume);
  const nodeIds = [nodeId, fromNodeId, pin?.nodeId ?? "", ...(pin?.copies ?? []).map((copy) => copy.nodeId)];
  return [...new Set(nodeIds)].filter((id) => id !== "");
}

/** Checks again what may have changed since the restore began. @returns why it must not enter a phase */
function whyMustFail(read: StoreReader, restore: VolumeRestore, phase: Phase): string | undefined {
  const { id, volume, nodeId, nodeName, fromNodeId } = restore;
  if (PINS.get(read, volume)?.moveId !== id) return `the pin of volume ${volume} was changed`;
  const node = read.get("node", nodeId);
  if (!node) return `node ${nodeName} was removed`;
  if (phase === Phase.SWITCHED) return undefined;
  if (restore.needsStoppedMembers && activePeers(read, volume).length > 0) {
    return (
      "other members of the service or group were started during the restore, and replication would replace the restored data with theirs; " +
      "stop the other members, and restore again"
    );
  }
  if (nodeId !== fromNodeId && !acceptsTasks(node)) return `node ${nodeName} no longer accepts tasks`;
  return whyNoSwitch(read, volume, node, copyNodeIds(read, restore));
}
