/** Services use these labels for settings that SwarmKit has no field for. A bad value is refused, not silently ignored. */

import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { HTTP_HOST_LABEL, HttpLabelError, hasSameHttpLabels, parseHttpRouting } from "../../../model/http-routes.js";
import { ALGORITHM_LABEL, parseAlgorithm } from "../../../model/load-balancing.js";
import { isJob } from "../../../model/service-spec.js";
import {
  DNS_STARTING_TASKS_LABEL,
  DRAIN_TIMEOUT_FORM,
  DRAIN_TIMEOUT_LABEL,
  parseDrainTimeout,
} from "../../../model/service-traffic.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import { PROGRESS_DEADLINE_LABEL, parseProgressDeadline } from "../../orchestrator/progress-deadline.js";
import { REBALANCE_LABEL } from "../../scheduler/rebalance-steps.js";
import { isStrategy, STRATEGY_LABEL } from "../../scheduler/strategy.js";

interface Rule {
  readonly label: string;
  readonly isGood: (text: string) => boolean;
  readonly expected: string;
}

const RULES: readonly Rule[] = [
  {
    label: PROGRESS_DEADLINE_LABEL,
    isGood: (text) => parseProgressDeadline(text) !== undefined,
    expected: "a duration such as 90s or 1h30m, or 0 for none",
  },
  { label: STRATEGY_LABEL, isGood: isStrategy, expected: "spread or binpack" },
  { label: REBALANCE_LABEL, isGood: (text) => text === "auto" || text === "off", expected: "auto or off" },
  { label: DRAIN_TIMEOUT_LABEL, isGood: (text) => parseDrainTimeout(text) !== undefined, expected: DRAIN_TIMEOUT_FORM },
  { label: DNS_STARTING_TASKS_LABEL, isGood: (text) => text === "true" || text === "false", expected: "true or false" },
  {
    label: ALGORITHM_LABEL,
    isGood: (text) => parseAlgorithm(text) !== undefined,
    expected: "round-robin, source-hash or least-connections",
  },
];

/**
 * Validates the values of the service labels that tswarm interprets.
 * @param stored the labels that the service has, which an earlier version may have accepted
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkServiceLabels(
  labels: Readonly<Record<string, string>> | undefined,
  stored: Readonly<Record<string, string>> = {},
): void {
  for (const { label, isGood, expected } of RULES) {
    const text = labels?.[label];
    if (text !== undefined && text !== stored[label] && !isGood(text)) {
      throw invalidArgument(`label ${label}: ${JSON.stringify(text)} is not ${expected}`);
    }
  }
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
