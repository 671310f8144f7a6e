/** Locks a volume for one move, backup or restore at a time. The lock is the operation's id in the pin's `moveId`. */
import type { VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { PINS } from "./records.js";

export type VolumeOperation = "backup" | "restore";

const ACTIVITIES: Readonly<Record<string, string>> = {
  move: "moving",
  backup: "being backed up",
  restore: "being restored",
};

/** @throws StatusError (FAILED_PRECONDITION) while the volume has an operation */
export function checkUnlocked(read: StoreReader, name: string): void {
  const pin = PINS.get(read, name);
  if (!pin?.moveId) return;
  const { operation = "move" } = pin;
  throw failedPrecondition(
    `volume ${name} is ${ACTIVITIES[operation]}; wait for the ${operation} to finish; ` +
      `to cancel the ${operation}, run "tsctl volume ${operation} --cancel ${name}"`,
  );
}

export function locked(pin: VolumePin, operation: VolumeOperation, id: string): VolumePin {
  return { ...pin, moveId: id, operation };
}

/** Returns the pin without an operation, so that tasks may start. */
export function unlocked(pin: VolumePin): VolumePin {
  return { ...pin, moveId: "", operation: undefined, isFrozen: false };
}
