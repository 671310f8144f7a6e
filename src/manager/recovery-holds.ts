/** Reads what is held after a recovery. The feature `cluster/recovery` writes the record; the core obeys it. */
import { type NetworkAddress, Recovery } from "../api/generated/tswarm/v1/recovery.js";
import { getOrAdd } from "../async/get-or-add.js";
import { isTswarmAgent } from "../model/labels/node-labels.js";
import type { StoreEvent } from "../store/change.js";
import type { StoreReader } from "../store/tables.js";
import { Records } from "./resource-records.js";

export const RECOVERY_KEY = "last";
export const RECOVERIES = new Records("tswarm.recovery", "tswarm.v1.Recovery", Recovery, () => RECOVERY_KEY);

const heldIds = new WeakMap<Recovery, ReadonlySet<string>>();

export function recoveryOf(read: StoreReader): Recovery | undefined {
  return RECOVERIES.get(read, RECOVERY_KEY);
}

export function changesRecovery(event: StoreEvent): boolean {
  return event.kind === "resource" && event.object.kind === RECOVERIES.kind;
}

/** Whether a service gets no new tasks, rows or open routes, because the nodes keep those that they have. */
export function isHeld(read: StoreReader, serviceId: string): boolean {
  const recovery = recoveryOf(read);
  if (!recovery) return false;
  return getOrAdd(heldIds, recovery, () => new Set(recovery.services.map(({ id }) => id))).has(serviceId);
}

/** Whether a node must be sent nothing of the recovered state yet. One of Docker's could neither report nor keep. */
export function isUnheard(read: StoreReader, nodeId: string): boolean {
  if (!recoveryOf(read)?.unheardNodeIds.includes(nodeId)) return false;
  return isTswarmAgent(read.get("node", nodeId)?.description);
}

export function heldAddresses(read: StoreReader): readonly NetworkAddress[] {
  return recoveryOf(read)?.services.flatMap(({ addresses }) => addresses) ?? [];
}
