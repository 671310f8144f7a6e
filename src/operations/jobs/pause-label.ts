/** Reads and changes the label that pauses a schedule. This module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { hasSchedule, PAUSED_LABEL } from "../../model/schedules/labels.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";

export function isPaused(spec: ServiceSpec | undefined): boolean {
  return spec?.annotations?.labels[PAUSED_LABEL] === "true";
}

export function withPause(spec: ServiceSpec, pauses: boolean): ServiceSpec {
  const { name = "", indices = [], labels: { [PAUSED_LABEL]: _, ...labels } = {} } = spec.annotations ?? {};
  return { ...spec, annotations: { name, indices, labels: pauses ? { ...labels, [PAUSED_LABEL]: "true" } : labels } };
}

/** Whether a change lets a paused job run on a schedule again. The pause of `tsctl stop` is meant to end so. */
export function resumes(before: ServiceSpec | undefined, after: ServiceSpec): boolean {
  const isTimed = hasSchedule(after) || after.annotations?.labels["swarm.cronjob.schedule"] !== undefined;
  return isTimed && isPaused(before) && !isStoppedByUser(before) && !isPaused(after);
}

export function resumedText(name: string): string {
  return `job ${name} was paused, and this change resumes it; to pause the job again, run "tsctl job pause ${name}"`;
}

/** Whether a pause outlasts the deployment of a file, as it does unless the file has the label itself. */
export function keepsPause(live: ServiceSpec | undefined, written: ServiceSpec): boolean {
  return resumes(live, written) && written.annotations?.labels[PAUSED_LABEL] === undefined;
}
