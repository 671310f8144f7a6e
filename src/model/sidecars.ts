/** A sidecar is a service whose tasks run in the sandboxes of another one, their owner. This module reads the labels that say so, and is pure. */

import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { containerLabel, type Label } from "./labels/label.js";
import { SANDBOX_OF_LABEL } from "./labels/task-label.js";
import { containerOf } from "./workload.js";

export const NETWORK_OF_LABEL = "tswarm.network-of";

export const SIDECAR_LABELS: readonly Label[] = [
  containerLabel(NETWORK_OF_LABEL, "the service whose network namespace the tasks share", {
    form: "the name of a service",
    parse: (text) => text !== "",
    restrictsAccess: true,
  }),
];

/** Returns the name of the owner; undefined for tasks that have sandboxes of their own. */
export function ownerName(spec: TaskSpec | undefined): string | undefined {
  return containerOf(spec)?.labels[NETWORK_OF_LABEL];
}

export function ownerTaskId({ annotations }: Task): string | undefined {
  return annotations?.labels[SANDBOX_OF_LABEL];
}
