/** No rollback opens access, whether it is automatic or a client has asked for it. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { RollbackChoices } from "../../api/generated/tswarm/v1/history.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { lastConverged } from "../../model/updates/last-converged.js";
import { type ManualRollback, manualRollback, type RollbackBasis } from "../../model/updates/manual-rollback.js";
import { OPENING_FLAG } from "../../model/updates/rollback-choices.js";
import { type SafeRollback, safeRollback } from "../../model/updates/safe-rollback.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";

export function restrictedRollback(
  read: StoreReader,
  present: ServiceSpec | undefined,
  previous: ServiceSpec,
): SafeRollback {
  const isOnNodeNetwork = serviceNetworks(previous).some(({ target }) =>
    predefinedNetwork(read.get("network", target)),
  );
  return safeRollback(present, previous, isOnNodeNetwork, (id) => read.get("network", id)?.spec);
}

/** Returns what a rollback by hand restores. @throws StatusError (FAILED_PRECONDITION) */
export function rollbackByHand(
  read: StoreReader,
  basis: RollbackBasis,
  earlier: ServiceSpec,
  choices: RollbackChoices | undefined,
): ManualRollback {
  if (choices?.allowsOpening) return { spec: earlier, notes: [] };
  const result = manualRollback(basis, earlier, (present, previous) => restrictedRollback(read, present, previous));
  if (typeof result !== "string") return result;
  throw failedPrecondition(
    `cannot roll back service ${earlier.annotations?.name}, because that would open ${result} again; ` +
      "to keep the restriction, deploy or update the service with its earlier image instead; " +
      `to restore all earlier ports, routes and access rules, add ${OPENING_FLAG} to the rollback command of tsctl`,
  );
}

/** The stop of a handover has removed a service's ports and their labels, which was nobody's restriction. */
export function basisOf(service: Service): RollbackBasis {
  if (!isStopped(service.spec)) return { present: service.spec!, converged: lastConverged(service).spec };
  return { present: service.previousSpec ?? service.spec! };
}
