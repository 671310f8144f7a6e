/** No rollback opens access, whether it is automatic or a client has asked for it. */
import type { Network, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { RollbackChoices } from "../../api/generated/tswarm/v1/history.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import { retired } from "../../model/network/replaced-networks.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { withStricterNetworks } from "../../model/updates/kept-confinement.js";
import { lastConverged } from "../../model/updates/last-converged.js";
import { type ManualRollback, manualRollback, type RollbackBasis } from "../../model/updates/manual-rollback.js";
import { OPENING_FLAG } from "../../model/updates/rollback-choices.js";
import { type SafeRollback, safeRollback } from "../../model/updates/safe-rollback.js";
import { failedPrecondition, type StatusError } from "../../rpc/status-error.js";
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
  const { spec, kept } = withStricterNetworks(earlier, (id) => read.get("network", id), stayingNetworks(read, basis));
  const result = manualRollback(basis, spec, (present, previous) => restrictedRollback(read, present, previous));
  if (typeof result !== "string") {
    const notes = kept.map((what) => `service ${earlier.annotations?.name} keeps ${what}`);
    return { spec: result.spec, notes: [...notes, ...result.notes] };
  }
  throw openingRefusal(earlier, `${result} again`);
}

export function openingRefusal(earlier: ServiceSpec, what: string): StatusError {
  return failedPrecondition(
    `cannot roll back service ${earlier.annotations?.name}, because that would open ${what}; ` +
      "to keep the restriction, deploy or update the service with its earlier image instead; " +
      `to restore all earlier ports, routes and access rules, add ${OPENING_FLAG} to the rollback command of tsctl`,
  );
}

/** The services of a stack must end on one network, also those that a failed deployment has not moved yet. */
function stayingNetworks(read: StoreReader, { present, stack }: RollbackBasis): readonly Network[] {
  const own = serviceNetworks(present).flatMap(({ target }) => read.get("network", target) ?? []);
  const ofStack = stack === undefined ? [] : read.all("network").filter((one) => stackOf(one) === stack);
  if (!ofStack.some((one) => retired(one) === one)) return own;
  return [...own, ...ofStack.filter(({ id }) => read.find("service", "network", id).length > 0)];
}

/** The stop of a handover has removed a service's ports and their labels, which was nobody's restriction. */
export function basisOf(service: Service): RollbackBasis {
  if (!isStopped(service.spec)) return { present: service.spec!, converged: lastConverged(service).spec };
  return { present: service.previousSpec ?? service.spec! };
}
