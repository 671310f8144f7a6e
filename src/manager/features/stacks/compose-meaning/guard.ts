/** Refuses writes that would mix services of `tsctl up` and of `stack deploy` in one stack, or convert one. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { hasComposeMeaning, MEANING_LABEL, meaningConflict } from "../../../../model/stacks/compose-meaning.js";
import { containerOf } from "../../../../model/workload.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";

/** @throws StatusError */
export function keepMeaning({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const isCompose = hasComposeMeaning(spec.annotations?.labels);
  const [stack, before] = [stackOf({ spec }), stored && stackOf(stored)];
  const conflict =
    (before && meaningConflict(before, isCompose, [stored!])) ||
    (stack && stack !== before && meaningConflict(stack, isCompose, read.all("service")));
  if (conflict) throw failedPrecondition(conflict);
  if (isCompose && containerOf(spec.task) && hasContainerLabel(stored?.spec) && !hasContainerLabel(spec))
    throw failedPrecondition(
      `the container label ${MEANING_LABEL} cannot be removed; a service that "tsctl up" has deployed needs this label; repeat the update without removing the label`,
    );
}

function hasContainerLabel(spec: ServiceSpec | undefined): boolean {
  return hasComposeMeaning(containerOf(spec?.task)?.labels);
}
