/** Refuses a restriction of published ports that would not hold. Only changes are checked. */
import { isDeepStrictEqual } from "node:util";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { predefinedNetwork } from "../../../../model/network/node-local-networks.js";
import { PUBLISH_LABEL, restrictionOf, restrictsPorts } from "../../../../model/ports/publish-label.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { isSameEndpoint } from "../../../../model/task-meaning.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";

/** Validates the label against the service's ports and networks. @throws StatusError (INVALID_ARGUMENT) */
export function checkPublishAddresses({ spec, stored: service }: ServiceWrite, read: StoreReader): void {
  const stored = service?.spec;
  const label = spec.annotations?.labels[PUBLISH_LABEL];
  if (label === undefined) return;
  const isSameLabel = label === stored?.annotations?.labels[PUBLISH_LABEL];
  const isKnown = isSameLabel && isSameEndpoint(spec.endpoint, stored?.endpoint);
  const { problem } = restrictionOf(spec);
  if (problem !== undefined && !isKnown)
    throw invalidArgument(isSameLabel ? `${problem}; change that label together with the ports` : problem);
  if (!restrictsPorts(spec)) return;
  const local = localNetworks(spec, read);
  if (local.length > 0 && !(isKnown && isDeepStrictEqual(local, localNetworks(stored, read)))) {
    throw invalidArgument(
      `label ${PUBLISH_LABEL}: ports on network ${local[0]} cannot be limited to an address, because tswarm does not open the ports on that network itself; leave out the network or the label`,
    );
  }
}

/** Returns the networks of a service on which the engine, or the program itself, opens the ports. */
function localNetworks(spec: ServiceSpec | undefined, read: StoreReader): readonly string[] {
  return serviceNetworks(spec).flatMap(
    ({ target }) =>
      predefinedNetwork(read.get("network", target) ?? read.find("network", "name", nameKey(target))[0]) ?? [],
  );
}
