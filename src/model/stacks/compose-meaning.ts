/** The labels that mark the stacks of `tsctl up`, whose files mean what they do to `docker compose`, not to Swarm. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PRE_START_OF_LABEL } from "../hooks/pre-start.js";
import { stackOf } from "../labels/stack-labels.js";

/** `tsctl up` gives it to each service and to its containers, so that agents know it too. */
export const MEANING_LABEL = "tswarm.stack.meaning";
/** The names of the variables that had a value when `tsctl up` last changed a service. It is no change by itself. */
export const VARIABLES_LABEL = "tswarm.stack.variables";
/** The names of the labels that restrict access, and that no file has set: see src/model/updates/set-by-hand.ts. */
export const BY_HAND_LABEL = "tswarm.stack.set-by-hand";
/** Services of 0.6.0 and 0.7.0 may have it. It has no effect, and goes with their next update without being a change. */
export const OVERRIDES_LABEL = "tswarm.stack.overrides";
/**
 * `tsctl up` gives it to the services that are no jobs. It is no change by itself. A service without it may be of 0.6.0,
 * which built its image whatever its pull_policy said.
 */
export const DEFAULTS_LABEL = "tswarm.stack.defaults";
/**
 * Stands for `restart: "no"`: a task that fails by itself is not restarted. The restart condition none would also leave
 * the service down after a drain, a backup or a reboot.
 */
export const NO_RESTART_LABEL = "tswarm.stack.no-restart";
/** The record of a project of 0.7.0 may have it. It has no effect. */
export const RECORDED_DEFAULTS_LABEL = "com.tswarm.project-defaults";

export type Meaning = "compose";

export function hasComposeMeaning(labels: Readonly<Record<string, string>> | undefined): boolean {
  return labels?.[MEANING_LABEL] === "compose";
}

/** Says why a stack cannot get services with or without Compose's meaning; undefined if it can. */
export function meaningConflict(
  stack: string,
  isCompose: boolean,
  services: readonly Pick<Service, "spec">[],
): string | undefined {
  const members = services
    .filter((one) => stackOf(one) === stack)
    .map(({ spec }) => spec!.annotations!.labels)
    .filter((labels) => labels[PRE_START_OF_LABEL] === undefined);
  if (members.length === 0 || members.some((labels) => hasComposeMeaning(labels) === isCompose)) return undefined;
  const maker = isCompose ? "stack deploy" : "tsctl up";
  const other = isCompose ? "tsctl up" : "stack deploy";
  return `the stack ${stack} cannot be changed in this way, because the stack was created with "${maker}"; the commands "tsctl up" and "stack deploy" interpret the same Compose file differently; to update the stack, use "${maker}" again; to switch to "${other}", first remove the stack with "tsctl stack rm ${stack}", which keeps the stack's volumes`;
}
