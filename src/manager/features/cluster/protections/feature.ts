/** A service loses no protection unnoticed: the write is refused, or is a warning to its writer and an event. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { Writer } from "../../../../api/generated/tswarm/v1/service_images.js";
import {
  type Loss,
  lossWarning,
  lostProtections,
  PROTECTION_LABELS,
  unmeantLoss,
} from "../../../../model/updates/protections.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { serviceOpenings } from "../../../events/service-events.js";
import type { Feature } from "../../../feature.js";

export const PROTECTIONS: Feature = {
  labels: PROTECTION_LABELS,
  admission: [{ paths: ["update", "dry-run"], verify: refuseUnmeant }],
  reviewDryRun: ({ writes, read }) =>
    writes.flatMap(({ stored, spec }) =>
      warningsOf(read, stored?.spec, spec).map((text) => `service ${spec.annotations?.name}: ${text}`),
    ),
  openings: (changes, tx) => serviceOpenings(changes, (before, after) => warningsOf(tx, before, after)),
};

/** @throws StatusError (INVALID_ARGUMENT) */
function refuseUnmeant(write: ServiceWrite, read: StoreReader): void {
  const { stored, spec, writer = Writer.UNNAMED, restoredSpecVersion } = write;
  // A deployment that undoes itself sends what the cluster had, and not what it has read in a file.
  if (restoredSpecVersion) return;
  const refusal = unmeantLoss(lossesOf(read, stored?.spec, spec), spec, writer);
  if (refusal !== undefined) throw invalidArgument(refusal);
}

function warningsOf(read: StoreReader, before: ServiceSpec | undefined, after: ServiceSpec): readonly string[] {
  const losses = lossesOf(read, before, after);
  return losses.length > 0 ? [lossWarning(losses)] : [];
}

function lossesOf(read: StoreReader, before: ServiceSpec | undefined, after: ServiceSpec): readonly Loss[] {
  return lostProtections(before, after, (id) => read.get("network", id)?.spec);
}
