/** The cluster's setting for how long after its expiry a node may still renew its certificate. The module is pure. */
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Annotations } from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import type { Label } from "../labels/label.js";
import { readDuration } from "../text/duration.js";

const DEFAULT_PERIOD = "8760h";

export const GRACE_PERIOD_LABEL = "tswarm.cert-grace-period";
export const GRACE_PERIOD_FORM = "a duration such as 720h, or off";

export const GRACE_PERIOD: Label = {
  name: GRACE_PERIOD_LABEL,
  places: ["cluster"],
  description: `how long after its expiry a node may renew its certificate; by default ${DEFAULT_PERIOD}`,
  form: GRACE_PERIOD_FORM,
  parse: isGracePeriod,
};

export function isGracePeriod(text: string): boolean {
  return text === "off" || readDuration(text) !== undefined;
}

export function gracePeriodOf(spec: ClusterSpec | undefined): string {
  return spec?.annotations?.labels[GRACE_PERIOD_LABEL] ?? DEFAULT_PERIOD;
}

/** @returns 0 when it is off, and for a value that cannot be read, which Docker or an earlier release may have stored */
export function gracePeriodMs(spec: ClusterSpec | undefined): number {
  return durationMs(readDuration(gracePeriodOf(spec)), 0);
}

/** Keeps the setting when a program that does not know it replaces all labels of the cluster. */
export function withKeptGracePeriod(spec: ClusterSpec, before: ClusterSpec | undefined): ClusterSpec {
  const kept = before?.annotations?.labels[GRACE_PERIOD_LABEL];
  if (kept === undefined) return spec;
  const labels = { [GRACE_PERIOD_LABEL]: kept, ...spec.annotations?.labels };
  return { ...spec, annotations: Annotations.fromPartial({ ...spec.annotations, labels }) };
}
