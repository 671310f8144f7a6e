/** Replaces the networks whose files have changed, and refuses a deployment that would ignore a change of their access. */
import { APPLY_FLAG } from "../../model/stacks/ignored-by-docker.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { type LiveObjects, readOlderNetworks } from "../../rollout/plan/live-stack.js";
import { restrictsAccess } from "../../rollout/plan/network-drift.js";
import { leftBehind, planReplacement, type Replacement } from "../../rollout/plan/network-replacement.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import type { FlagReader } from "../flag-reader.js";
import { driftText } from "./plan-text.js";

/** @throws ClientError */
export async function readReplacement(
  connection: Connection,
  flags: FlagReader,
  stack: Stack & { readonly keepsNetworks?: boolean },
  live: LiveObjects,
): Promise<Replacement> {
  const unchanged: Replacement = { replaced: [], obstacles: new Map(), live };
  if (flags.isSet("--images-only")) return unchanged;
  const isPruned = flags.isSet("--prune");
  const left = leftBehind(stack, live, isPruned);
  if (left.length > 0) {
    throw new Refusal([
      `the deployment would separate its services from ${nameList(left)}, which would stay on a network that an earlier deployment has replaced; deploy all services of the stack`,
    ]);
  }
  if (stack.keepsNetworks) return unchanged;
  const options = { appliesIgnored: flags.isSet(APPLY_FLAG), isPruned, isOlder: () => false };
  const replacement = planReplacement(stack, live, options);
  if (replacement.replaced.length + replacement.obstacles.size === 0) return replacement;
  return planReplacement(stack, live, { ...options, isOlder: await readOlderNetworks(connection) });
}

export function withReplacement(plan: StackPlan, { replaced, obstacles }: Replacement): StackPlan {
  const drift = plan.drift.map((one) => (one.needsUpgrade ? one : { ...one, obstacle: obstacles.get(one.network) }));
  return { ...plan, replaced, drift };
}

/** An older network may have differed from its file for long, so that must not hold up a new image. @throws Refusal */
export function refuseIgnoredAccess({ drift, services }: StackPlan): void {
  const isHotfix = services.some(({ changes }) => changes.some(({ field }) => field === "image"));
  const refused = drift.filter(
    (one) => restrictsAccess(one) && one.obstacle && !(isHotfix && one.obstacle.kind === "unasked"),
  );
  if (refused.length > 0) throw new Refusal(refused.map(driftText));
}
