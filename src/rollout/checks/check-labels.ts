/** Refuses the labels of a stack that were meant to restrict access and would not, also for a client that may make no dry run. */
import { clientRefusals, labelsOfService } from "../../model/labels/label-faults.js";
import type { LiveObjects } from "../plan/live-stack.js";
import type { Stack } from "../stack.js";
import { Refusal } from "./refusal.js";

/** A mistake in a block that all services share must not fill the screen. */
const MAX_SHOWN = 10;

/** Labels that a service has already are left alone. @throws Refusal */
export function checkPastedLabels(stack: Stack, live: LiveObjects): void {
  const stored = new Map(live.services.map(({ spec }) => [spec?.annotations?.name, spec]));
  const reasons = stack.services.flatMap(({ spec }) => {
    const name = spec.annotations?.name;
    const texts = clientRefusals(labelsOfService(spec), labelsOfService(stored.get(name)));
    return texts.map((text) => `service ${name}: ${text}`);
  });
  const more = reasons.length > MAX_SHOWN ? [`and ${reasons.length - MAX_SHOWN} more`] : [];
  if (reasons.length > 0) throw new Refusal([...reasons.slice(0, MAX_SHOWN), ...more]);
}
