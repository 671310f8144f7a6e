/** Checks labels against the registry. What is not refused here gets a warning from the clients. */

import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { HTTP_HOST_LABEL, HttpLabelError, hasSameHttpLabels, parseHttpRouting } from "../../../model/http-routes.js";
import type { Label } from "../../../model/labels/label.js";
import { labelFaults, type PlacedLabel } from "../../../model/labels/label-faults.js";
import { isJob } from "../../../model/service-spec.js";
import { invalidArgument } from "../../../rpc/status-error.js";

/**
 * @param stored the labels that the object has, which an earlier version may have accepted
 * @param labels the registry; it can be left out for a place in which no label has a value to check
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkLabels(
  given: readonly PlacedLabel[],
  stored: readonly PlacedLabel[],
  labels?: readonly Label[],
): void {
  const refused = labelFaults(given, stored, labels).find(({ isRefused }) => isRefused);
  if (refused) throw invalidArgument(refused.text);
}

/** Validates the labels of HTTP routes together, when one of them changes. @throws StatusError (INVALID_ARGUMENT) */
export function checkHttpLabels(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  const labels = spec.annotations?.labels ?? {};
  if (hasSameHttpLabels(labels, stored?.annotations?.labels)) return;
  try {
    if (!parseHttpRouting(labels) || !isJob(spec)) return;
  } catch (error) {
    throw error instanceof HttpLabelError ? invalidArgument(error.message) : error;
  }
  throw invalidArgument(`label ${HTTP_HOST_LABEL}: a job cannot have HTTP routes: use the mode replicated or global`);
}
