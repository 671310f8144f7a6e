/** Remembers which variables had a value, so that a checkout without `.env` cannot reset a password to its default. */
import { VARIABLES_LABEL } from "../../model/stacks/compose-meaning.js";
import { loadStack, type StackRequest } from "../../stacks/compose/load.js";
import { type LiveObjects, nameOf, stackOf } from "../../stacks/deploy/live-stack.js";
import { changeTexts, unsetChanges } from "../../stacks/deploy/unset-variables.js";
import { loadWith, VariableUses } from "../../stacks/deploy/variable-uses.js";
import type { Stack } from "../../stacks/stack.js";
import { readOrRefuse } from "../stack/files.js";

export interface LoadedProject {
  readonly loaded: Stack;
  /** Lists the obstacles of variables that are missing now. @param stack as it will be deployed */
  lostVariables(stack: Stack, live: LiveObjects): readonly string[];
}

/** @throws UsageError */
export function loadProject(request: StackRequest): LoadedProject {
  const uses = new VariableUses();
  const read = readOrRefuse(() => loadStack({ ...request, whenUsed: uses.note }));
  const label = uses.set.size > 0 && { [VARIABLES_LABEL]: [...uses.set].sort().join() };
  const services = read.services.map(({ spec, ...service }) => ({
    ...service,
    spec: { ...spec, annotations: { ...spec.annotations!, labels: { ...spec.annotations!.labels, ...label } } },
  }));
  return {
    loaded: { ...read, services },
    lostVariables(stack, live) {
      const members = live.services.filter((one) => stackOf(one) === stack.name);
      const had = new Map(
        members.map((one) => [nameOf(one), one.spec?.annotations?.labels[VARIABLES_LABEL]?.split(",")]),
      );
      const lost = [...uses.missing].filter((name) => [...had.values()].some((names) => names?.includes(name)));
      const changes = unsetChanges(stack, live, lost, (name, value) => loadWith(request, [name], value), read);
      const own = changes.filter(({ service, variable }) => had.get(service)?.includes(variable));
      return changeTexts(own, "is no longer set, which would change").map(
        (text) => `${text}: set it in .env or in the environment, or add --accept-defaults`,
      );
    },
  };
}
