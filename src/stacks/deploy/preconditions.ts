/** Checks what would make a deployment fail halfway, so that it fails before the first change. The module is pure. */

import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import { specsByKind } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";

/** Checks for missing external objects, name conflicts and changed service modes. @throws ClientError that names all obstacles in one line */
export function checkConflicts(stack: Stack, live: LiveObjects): void {
  const obstacles = [...missing(stack, live), ...nameConflicts(stack, live), ...modeChanges(stack, live)];
  if (obstacles.length > 0) throw new Refusal(obstacles);
}

/** Refuses to mix `up` and `stack deploy`, before other checks report only the symptoms. @throws Refusal */
export function checkMeaning(
  { name, meaning }: Pick<Stack, "name" | "meaning">,
  services: LiveObjects["services"],
): void {
  const conflict = meaningConflict(name, meaning === "compose", services);
  if (conflict) throw new Refusal([conflict]);
}

function* missing({ external }: Stack, live: LiveObjects): Iterable<string> {
  for (const kind of ["network", "secret", "config"] as const) {
    const present = new Set(live[`${kind}s`].map(nameOf));
    for (const name of external[`${kind}s`]) {
      if (present.has(name)) continue;
      const refusal = kind === "network" && external.refusals?.get(name);
      yield refusal ||
        `the external ${kind} ${name} does not exist; to create it, run "tsctl ${kind} create ${name}${kind === "network" ? "" : " FILE"}"`;
    }
  }
}

/** Yields name conflicts. Names are cluster-wide, and an object of another owner is never adopted. */
function* nameConflicts(stack: Stack, live: LiveObjects): Iterable<string> {
  const wanted = specsByKind(stack);
  for (const kind of ["service", "network", "secret", "config"] as const) {
    for (const spec of wanted[kind]) {
      const name = spec.annotations?.name;
      const other = live[`${kind}s`].find((one) => nameOf(one) === name && stackOf(one) !== stack.name);
      if (!other) continue;
      const owner =
        stackOf(other) === undefined ? "does not belong to a stack" : `belongs to the stack ${stackOf(other)}`;
      const remedy =
        kind === "service" ? "give the stack another name" : 'add "external: true" to use it, or give it another name';
      yield `the ${kind} ${name} already exists and ${owner}; ${remedy}`;
    }
  }
}

const MODES = {
  replicated: "replicated",
  global: "global",
  replicatedJob: "a replicated-job",
  globalJob: "a global-job",
} as const;

function* modeChanges(stack: Stack, live: LiveObjects): Iterable<string> {
  for (const { spec } of stack.services) {
    const name = spec.annotations?.name;
    const before = live.services.find((one) => nameOf(one) === name)?.spec?.mode?.$case;
    const after = spec.mode?.$case;
    if (before === undefined || after === undefined || before === after) continue;
    yield `the service ${name} is ${MODES[before]} and cannot become ${MODES[after]}; to remove the service first, run "tsctl service rm ${name}"`;
  }
}
