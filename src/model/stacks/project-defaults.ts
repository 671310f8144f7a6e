/**
 * The defaults of a Compose project. They are those of the release of tswarm that created it, so that an upgrade
 * changes nothing in a project that runs.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";

/** `tsctl up` gives it to the services of a project with the new defaults. Jobs lack it, since a write runs them. */
export const DEFAULTS_LABEL = "tswarm.stack.defaults";
/** On the project's record of paths, which outlasts `tsctl down`. */
export const RECORDED_DEFAULTS_LABEL = "com.tswarm.project-defaults";

export const FIRST_DEFAULTS = "0.6";
export const NEW_DEFAULTS = "0.7";
export type ProjectDefaults = typeof FIRST_DEFAULTS | typeof NEW_DEFAULTS;

export function hasNewDefaults(spec: Pick<ServiceSpec, "annotations"> | undefined): boolean {
  return spec?.annotations?.labels[DEFAULTS_LABEL] === NEW_DEFAULTS;
}

/** The keys at the top of a Compose file that choose the defaults, and that switch the undo of failed releases off. */
export const DEFAULTS_KEY = "x-tswarm-defaults";
export const ROLLBACK_KEY = "x-tswarm-rollback";
