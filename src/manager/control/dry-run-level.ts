/** Applies the cluster's level to the dry run of a deployment, which a client makes before its first change. */
import type { CheckChangesRequest } from "../../api/generated/tswarm/v1/planner.js";
import { otherChanges } from "../../model/images/image-change.js";
import { FIRST_LEVEL, OWN_LEVEL } from "../../model/nodes/levels.js";
import type { StoreReader } from "../../store/tables.js";
import { checkDeployingClient, mayRise, writeOwnLevel } from "../cluster-level.js";
import type { RecordWriter } from "../resource-records.js";

/**
 * Refuses a client that is too old, or gives the overlay the level to which the deployment would raise the cluster.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function prepareLevel(request: CheckChangesRequest, overlay: RecordWriter): void {
  const { removed, clientLevel = FIRST_LEVEL } = request;
  // The dry run of a single service, as for "service update", has no list of removals.
  if (!removed) return;
  if (clientLevel >= OWN_LEVEL) {
    if (mayRise(overlay)) writeOwnLevel(overlay);
  } else if (writesMoreThanImages(request, overlay)) {
    checkDeployingClient(overlay, clientLevel);
  }
}

/** Removals alone do not count, because "service rm" asks for its warnings in this way. */
function writesMoreThanImages(request: CheckChangesRequest, read: StoreReader): boolean {
  const { networks, secrets, configs, services } = request;
  if (networks.length + secrets.length + configs.length > 0) return true;
  return services.some(({ id, spec }) => {
    const stored = read.get("service", id)?.spec;
    return !stored || !spec || otherChanges(stored, spec).length > 0;
  });
}
