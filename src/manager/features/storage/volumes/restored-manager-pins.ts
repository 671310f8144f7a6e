/**
 * `tswarmd restore` gives a manager's identity, and with it its pins, to any host. A volume of the same name on that
 * host may be left over from something else, so it counts only if it is the very directory that was pinned.
 */
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumePin_Doubt as Doubt, type VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import type { NodeVolume } from "../../../../api/generated/tswarm/v1/volumes.js";
import { ENGINE_LABEL } from "../../../../model/labels/node-labels.js";
import { containerOf } from "../../../../model/workload.js";
import { systemRandom } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import type { StateRestore } from "../../../state-restore.js";
import { stateOf } from "../../../task-rules/task-life.js";
import { adoptTask } from "./adopt-running-tasks.js";
import { PINS } from "./records.js";
import { followsVolumes, liveUsers, restartElsewhere } from "./volume-users.js";

/** Keeps tasks off the restored node's volumes until the node has shown that it has the pinned copies. */
export function doubtPins(tx: Transaction, { nodeId, timeMs }: StateRestore): void {
  if (!nodeId || !tx.get("node", nodeId)) return;
  // A state that 0.1.0 has stored has no pins yet.
  for (const { id } of tx.find("task", "node", nodeId)) adoptTask(tx, id);
  const held = PINS.all(tx).filter((pin) => pin.nodeId === nodeId);
  for (const pin of held) PINS.put(tx, { ...pin, doubt: Doubt.UNCHECKED });
  const names = held.map(({ name }) => name);
  // These tasks have passed the scheduler, and the node would start them.
  for (const task of liveUsers(tx, nodeId, names)) {
    if (stateOf(task) < TaskState.RUNNING && followsVolumes(task, names, tx))
      restartElsewhere(tx, task.id, "the cluster was restored from a backup", systemRandom, timeMs);
  }
}

/** Returns the pin, updated by the id of its node's copy. @param copy undefined if the node has none */
export function pinAfterCopyCheck(pin: VolumePin, copy: NodeVolume | undefined, read: StoreReader): VolumePin {
  if (!pin.doubt) return { ...pin, copyId: copy?.copyId };
  // The node itself refuses the tasks of a volume that is missing.
  if (!copy) return awaitsEngine(pin, read) ? pin : { ...pin, doubt: undefined };
  return { ...pin, doubt: pin.copyId && copy.copyId === pin.copyId ? undefined : Doubt.UNPROVEN };
}

/** Whether the volume may yet appear with an engine that its tasks need anyway. */
function awaitsEngine({ nodeId, serviceIds }: VolumePin, read: StoreReader): boolean {
  const hasEngine = read.get("node", nodeId)?.description?.engine?.labels[ENGINE_LABEL] !== undefined;
  return !hasEngine && serviceIds.some((id) => containerOf(read.get("service", id)?.spec?.task));
}
