/** Checks labels against the registry. What is not refused here gets a warning from the clients. */

import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Label } from "../../../model/labels/label.js";
import { type LabelFault, labelFaults, type PlacedLabel } from "../../../model/labels/label-faults.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import { CORE_LABELS } from "./core-labels.js";

/**
 * @param stored the labels that the object has, which an earlier version may have accepted
 * @param labels the registry; it can be left out for a place in which no label has a value to check
 * @param previous the labels of a service's previous specification. A stack's rollback and the undo of a failed
 * deployment write them as an update, and may bring back a mistake that an earlier version has accepted.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkLabels(
  given: readonly PlacedLabel[],
  stored: readonly PlacedLabel[],
  labels?: readonly Label[],
  previous: readonly PlacedLabel[] = [],
): void {
  const returns = ({ text, mistake, isMisplaced }: LabelFault): boolean =>
    Boolean(mistake ?? isMisplaced) && !labelFaults(given, previous, labels).some((one) => one.text === text);
  const refused = labelFaults(given, stored, labels).find((fault) => fault.isRefused && !returns(fault));
  if (refused) throw invalidArgument(refused.text);
}

/** The rules of a feature that need nothing but a specification. */
export interface SpecRules {
  readonly labels?: readonly Label[];
  /** Checks labels that depend on each other, when one of them changes. @throws StatusError (INVALID_ARGUMENT) */
  checkSpec?(spec: ServiceSpec, stored: ServiceSpec | undefined): void;
}

export interface SpecFeatures {
  readonly all: readonly SpecRules[];
}

/** Returns the registry: every label that an object can have in our namespaces. After a change, run `npm run docs`. */
export function labelRegistry({ all }: SpecFeatures): readonly Label[] {
  return [...CORE_LABELS, ...all.flatMap(({ labels = [] }) => labels)];
}
