/** The table of all fields of the service specification. */
import { commandRows, limitRows, rightsRows } from "./container-rows.js";
import { mountRows, payloadRows } from "./file-rows.js";
import { managerRows } from "./manager-rows.js";
import { nameRows, portRows } from "./network-rows.js";
import type { Row, Setting } from "./row.js";

export function rowsOf(setting: Setting): readonly Row[] {
  return [commandRows, limitRows, rightsRows, mountRows, payloadRows, nameRows, portRows, managerRows].flatMap((rows) =>
    rows(setting),
  );
}

/** The fields that neither tsctl, nor a Compose file, nor the Engine API can set: only SwarmKit's own API has them. */
export const WITHOUT_SYNTAX: readonly string[] = [
  // Watches filter by them.
  "annotations.indices.key",
  "annotations.indices.val",
  // Nodes get the secrets and configs that they name.
  "task.resource_references.resource_id",
  "task.resource_references.resource_type",
  // The others have no effect.
  "task.networks.addresses",
  "networks.addresses",
  "task.resources.limits.generic.named_resource_spec.kind",
  "task.resources.limits.generic.named_resource_spec.value",
  "task.resources.limits.generic.discrete_resource_spec.kind",
  "task.resources.limits.generic.discrete_resource_spec.value",
];
