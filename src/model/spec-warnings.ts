/** Finds what every client says about a service's specification that it writes, without asking the cluster. The module is pure. */
import type { Network } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { labelFaults, labelsOfService } from "./labels/label-faults.js";
import { ALLOW_FROM_LABEL } from "./network/allow-lists.js";
import { listWarnings } from "./network/listed-ports.js";
import { openingWarnings } from "./ports/publish-opening.js";
import { unguardedCheckWarning } from "./readiness/postgres-checks.js";
import { settingsWithoutEffect } from "./without-effect.js";
import { containerOf } from "./workload.js";

const NO_PORTS = `label ${ALLOW_FROM_LABEL} has no effect, as the service publishes no port; the label does not restrict connections from other services; to keep another service out, do not attach both to the same network`;

/**
 * Returns a line for each warning that is new.
 * @param before undefined for a new service, and for each service of a Compose file
 * @param networks the networks that the service may be on
 */
export function specWarnings(
  before: ServiceSpec | undefined,
  spec: ServiceSpec,
  networks: readonly Network[] = [],
): readonly string[] {
  const ofLabels = labelFaults(labelsOfService(spec), labelsOfService(before)).map(({ text }) => text);
  const known = before ? settingsWithoutEffect(before, networks) : [];
  const ignored = settingsWithoutEffect(spec, networks).filter((text) => !known.includes(text));
  const [wasSaid, ofCheck] = [before, spec].map((one) => unguardedCheckWarning(containerOf(one?.task)));
  const ofHealth = ofCheck === undefined || ofCheck === wasSaid ? [] : [ofCheck];
  const opened = [...openingWarnings(before, spec), ...listWarnings(before, spec)];
  const ofList = listsClientsInVain(spec) && !listsClientsInVain(before) ? [NO_PORTS] : [];
  return [...new Set(ofLabels), ...opened, ...ignored, ...ofHealth, ...ofList];
}

function listsClientsInVain(spec: ServiceSpec | undefined): boolean {
  return spec?.annotations?.labels[ALLOW_FROM_LABEL] !== undefined && !spec.endpoint?.ports.length;
}
