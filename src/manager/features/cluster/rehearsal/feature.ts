/** Guards what makes a cluster a rehearsal. The parts that could reach outside ask `isRehearsal` themselves. */
import {
  ALLOW_LABEL,
  allowedIn,
  REHEARSAL_LABELS,
  REHEARSAL_OF_LABEL,
  rehearsedClusterId,
} from "../../../../model/rehearsal.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { CHOSEN, type ServiceWrite } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { isRehearsal, rehearsalId } from "../../../state-restore.js";

const UNDER_DOCKER = "the cluster is a rehearsal: Docker would not isolate its tasks";

export const REHEARSAL: Feature = {
  labels: REHEARSAL_LABELS,
  use: { byCluster: (read) => (isRehearsal(read) ? [UNDER_DOCKER] : []) },
  admission: [{ paths: CHOSEN, check: checkAllowance }],
  checkCluster(_read, spec, before) {
    if (rehearsedClusterId(spec) === rehearsedClusterId(before)) return;
    throw invalidArgument(`label ${REHEARSAL_OF_LABEL} cannot be changed: only "tswarmd restore --rehearsal" sets it`);
  },
};

/** @throws StatusError (INVALID_ARGUMENT) */
function checkAllowance({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const given = allowedIn(spec.annotations);
  if (given === undefined || given === allowedIn(stored?.spec?.annotations)) return;
  const id = rehearsalId(read);
  if (id === undefined) throw invalidArgument(`label ${ALLOW_LABEL}: this cluster is not a rehearsal`);
  if (given !== id)
    throw invalidArgument(
      `label ${ALLOW_LABEL}: the value must be the ID of this rehearsal, ${id}; this cluster is a trial copy made by "tswarmd restore --rehearsal"; to allow the service here, set ${ALLOW_LABEL}=${id}`,
    );
}
