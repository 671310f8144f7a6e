/** Says which restrictions a deployment keeps although its files lack them. */
import { labelsSetByHand } from "../../model/updates/set-by-hand.js";
import type { StackPlan } from "../../rollout/plan/plan.js";

export function keptByHandLines({ services }: StackPlan): readonly string[] {
  return services.flatMap(({ name, wanted }) => {
    const labels = labelsSetByHand(wanted.spec);
    if (labels.length === 0) return [];
    const [noun, was] = labels.length > 1 ? ["labels", "were"] : ["label", "was"];
    return `service ${name} keeps the ${noun} ${labels.join(", ")}, which ${was} set by hand; to change that, set the ${noun} in deploy.labels, or use "tsctl service update"`;
  });
}
