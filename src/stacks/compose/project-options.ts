/** Reads the keys at the top of a file that say how `tsctl up` releases the project. */
import type { Meaning } from "../../model/stacks/compose-meaning.js";
import { DEFAULTS_KEY, FIRST_DEFAULTS, NEW_DEFAULTS, ROLLBACK_KEY } from "../../model/stacks/project-defaults.js";
import type { Stack } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import type { ComposeWarnings } from "./warnings.js";

const KEYS: readonly string[] = [DEFAULTS_KEY, ROLLBACK_KEY];
const DEFAULTS = { [FIRST_DEFAULTS]: FIRST_DEFAULTS, [NEW_DEFAULTS]: NEW_DEFAULTS } as const;

/** @throws StackFileError */
export function readProjectOptions(
  root: Field,
  meaning: Meaning | undefined,
  notes: ComposeWarnings,
): Pick<Stack, "options"> {
  for (const [key, field] of root.entries()) {
    if (KEYS.includes(key) && !meaning) notes.warn(`${key} has no effect here, because only "tsctl up" reads it`);
    // A mapping may be there for its anchor.
    if (key.startsWith("x-tswarm") && !KEYS.includes(key) && field.node.kind === "scalar")
      notes.warn(
        `${key} is unknown and has no effect; the known x-tswarm keys at the top of a file are ${KEYS.join(" and ")}`,
      );
  }
  for (const [name, service] of root.get("services")?.entries() ?? []) {
    const misplaced = service.isMapping && KEYS.find((key) => service.child(key));
    if (misplaced) notes.warn(`service ${name}: ${misplaced} has no effect; move it to the top of the file`);
  }
  if (!meaning || !KEYS.some((key) => root.get(key))) return {};
  return { options: { defaults: root.get(DEFAULTS_KEY)?.oneOf(DEFAULTS), rollsBack: root.get(ROLLBACK_KEY)?.flag() } };
}
