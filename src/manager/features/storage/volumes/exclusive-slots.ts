/** Tells the orchestrator which slots must never have two live tasks, as both would write one volume. Pure. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateConfig_UpdateOrder as UpdateOrder } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { serverVolumes } from "../../../../model/volumes/database-servers.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import {
  atMostOneSetting,
  slotUser,
  type VolumeUse,
  volumeBinding,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { SlotVolumes } from "../../../orchestrator/task-hooks.js";
import { hasOwnVolumes, passesFiles, replicaUser } from "./own-volumes.js";
import { KEPT_START_FIRST, PINS } from "./records.js";
import { isSoleServer } from "./sole-servers.js";

/** Returns the volumes of a slot that tie it to a node. */
export function pinnedUses(
  read: StoreReader,
  service: Pick<Service, "id" | "spec">,
  slot: number,
): readonly VolumeUse[] {
  return volumeUses(replicaUser(read, service, slot)).filter((use) => volumeBinding(use, service.spec) === "pinned");
}

/**
 * Whether a task of the slot may start only when all others are known to have ended.
 * @param writesPinned whether the slot writes to a pinned volume, if the caller knows that already
 */
export function isExclusive(read: StoreReader, service: Service, slot: number, writesPinned?: boolean): boolean {
  const setting = atMostOneSetting(service.spec);
  if (setting !== undefined) return setting;
  if (isSoleServer(read, service)) return true;
  return (writesPinned ?? writtenPins(read, service, slot).length > 0) && !keepsStartFirst(read, service);
}

/** Returns the pinned volumes that a slot writes to. */
export function writtenPins(read: StoreReader, service: Service, slot: number): readonly VolumeUse[] {
  return pinnedUses(read, service, slot).filter(
    ({ name, isWritable }) => isWritable && !isRemoteOrPerNode(PINS.get(read, name)),
  );
}

export function startsFirst({ spec }: Pick<Service, "spec">): boolean {
  return spec?.update?.order === UpdateOrder.START_FIRST || spec?.rollback?.order === UpdateOrder.START_FIRST;
}

/** Whether the service was stored with start-first before volumes were pinned, and nobody has decided otherwise since. */
export function keepsStartFirst(read: StoreReader, service: Service): boolean {
  if (!startsFirst(service) || atMostOneSetting(service.spec) !== undefined) return false;
  return KEPT_START_FIRST.get(read, service.id) !== undefined;
}

/**
 * Returns the rules for a service's slots; undefined when there are none.
 * @param view reads the store as it is at the time of the call
 */
export function slotVolumes(service: Service, view: <T>(read: (read: StoreReader) => T) => T): SlotVolumes | undefined {
  const uses = view((read) => pinnedUses(read, service, 1));
  const hasOwn = view((read) => hasOwnVolumes(read, service));
  const isAtMostOne = atMostOneSetting(service.spec) === true;
  const hasServer =
    serverVolumes(slotUser(service.id, service.spec, 1)).length > 0 || view((read) => passesFiles(read, service));
  if (uses.length === 0 && !isAtMostOne && !hasServer && !hasOwn) return undefined;
  return {
    isExclusive: (slot) => view((read) => isExclusive(read, service, slot)),
    hasServer,
    isOrdered: hasOwn || (isAtMostOne && uses.length === 0) || uses.some(({ isPerSlot }) => isPerSlot),
    holder: view((read) => uses.map(({ name }) => PINS.get(read, name)?.nodeId).find(Boolean)),
  };
}
