/** Tasks that run without getting traffic, because they are unhealthy or not the primary. The manager checks the labels, and the agents apply them. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { readinessLimits } from "../../../../model/docker/docker-limits.js";
import type { PlacedLabel } from "../../../../model/labels/label-faults.js";
import { READINESS_LABELS } from "../../../../model/readiness/readiness-checks.js";
import { containerLabelOf } from "../../../../model/workload.js";
import { checkLabels } from "../../../control/validation/service-labels.js";
import type { Feature } from "../../../feature.js";

export const READINESS: Feature = {
  labels: READINESS_LABELS,
  use: {
    byService: ({ spec }) => readinessLimits(spec?.task)[0] ?? false,
  },
  // The core checks only the labels of containers, and a process has them in its environment.
  checkSpec: (spec, stored) => checkLabels(labelsOf(spec), labelsOf(stored), READINESS_LABELS),
};

function labelsOf(spec: ServiceSpec | undefined): readonly PlacedLabel[] {
  return READINESS_LABELS.flatMap(({ name }): PlacedLabel[] => {
    const value = containerLabelOf(spec?.task, name);
    return value === undefined ? [] : [["container", name, value]];
  });
}
