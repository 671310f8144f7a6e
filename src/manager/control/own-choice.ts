/** Says whether what a write opens is its writer's choice. A refusal or a default that restricts access applies only then. */

import { nodeConstraint } from "../../model/constraint.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { takeoverConfigName, takeoverIn } from "../../model/stacks/takeover-record.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { type ServiceWrite, WRITTEN } from "./hooks.js";

/** An undo and a rollback bring back what the cluster had, and a takeover keeps what it finds. */
export function isOwnChoice(write: ServiceWrite, read: StoreReader): boolean {
  const isUndo = write.restoredSpecVersion !== undefined || write.emptyVolumes !== undefined;
  return WRITTEN.includes(write.path) && !isUndo && !isTakenOver(write, read);
}

function isTakenOver({ path, spec, stored }: ServiceWrite, read: StoreReader): boolean {
  const stack = !stored && hasComposeMeaning(spec.annotations?.labels) && stackOf({ spec });
  if (!stack) return false;
  const isOn = (nodeId: string): boolean => spec.task?.placement?.constraints.includes(nodeConstraint(nodeId)) ?? false;
  // A takeover writes its record after its dry run, so a service that may belong to one is judged when it is written.
  if (path === "dry-run") return read.all("node").some(({ id }) => isOn(id));
  const record = takeoverIn(read.find("config", "name", nameKey(takeoverConfigName(stack)))[0]);
  return record !== undefined && record !== "damaged" && !record.isDone;
}
