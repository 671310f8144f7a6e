/** Says whether what a write opens is its writer's choice. A refusal or a default that restricts access applies only then. */

import { stackOf } from "../../model/labels/stack-labels.js";
import { takeoverConfigName, takeoverIn } from "../../model/stacks/takeover-record.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { type ServiceWrite, WRITTEN } from "./hooks.js";

/** An undo and a rollback bring back what the cluster had, and a takeover keeps what it finds. */
export function isOwnChoice(write: ServiceWrite, read: StoreReader): boolean {
  const isUndo = write.restoredSpecVersion !== undefined || write.emptyVolumes !== undefined;
  return WRITTEN.includes(write.path) && !isUndo && !isTakenOver(write, read);
}

/** Whether a takeover creates the service. Its dry run brings the record along. */
export function isTakenOver({ spec, stored }: ServiceWrite, read: StoreReader): boolean {
  const stack = !stored && stackOf({ spec });
  if (!stack) return false;
  const record = takeoverIn(read.find("config", "name", nameKey(takeoverConfigName(stack)))[0]);
  return record !== undefined && record !== "damaged" && !record.isDone;
}
