/** Reads what a file says about how tsctl releases its stack. */
import { attempt } from "../../async/attempt.js";
import type { Stack } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { StackFileError } from "./node.js";
import type { ComposeWarnings } from "./warnings.js";

const ROLLBACK_KEY = "x-tswarm-rollback";
/** In 0.7.0, this key chose between two sets of defaults. */
const DEFAULTS_KEY = "x-tswarm-defaults";

/** @throws StackFileError */
export function readProjectOptions(root: Field, notes: ComposeWarnings): Pick<Stack, "options"> {
  for (const [key, field] of root.entries()) {
    // A mapping may be there for its anchor.
    if (key.startsWith("x-tswarm") && key !== ROLLBACK_KEY && key !== DEFAULTS_KEY && field.node.kind === "scalar")
      notes.warn(`${key} is unknown and has no effect; the only x-tswarm key at the top of a file is ${ROLLBACK_KEY}`);
  }
  const services = (root.get("services")?.entries() ?? []).filter(([, service]) => service.isMapping);
  for (const [name, service] of services) {
    if (service.child(ROLLBACK_KEY))
      notes.warn(`service ${name}: ${ROLLBACK_KEY} has no effect; move it to the top of the file`);
  }
  const rollsBack = root.get(ROLLBACK_KEY)?.flag() ?? !services.some(([, service]) => leavesFailedUpdate(service));
  const remark =
    root.get(DEFAULTS_KEY) &&
    `${DEFAULTS_KEY} has no effect any more, because all projects have the same defaults; remove the key; to leave a failed release as it is, set "${ROLLBACK_KEY}: false"`;
  return { options: { rollsBack, remark } };
}

/** Whether the file asks that a failed update stays. Swarm's default is `pause` too, so only the file can tell. */
function leavesFailedUpdate(service: Field): boolean {
  // With --images-only, this key may have a mistake, or need a variable that is not set.
  const readAction = () => service.get("deploy")?.get("update_config")?.get("failure_action")?.optionalText();
  const action = attempt(readAction, StackFileError);
  return action === "pause" || action === "continue";
}
