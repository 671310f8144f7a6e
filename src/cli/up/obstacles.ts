/** Collects all reasons why `tsctl up` cannot work, and reports them together before anything is built. */

import type { Connection } from "../../operations/connection.js";
import { listNodes } from "../../operations/objects.js";
import { checkChanges } from "../../rollout/checks/check-changes.js";
import { checkPastedLabels } from "../../rollout/checks/check-labels.js";
import { missingBinds, privilegeObstacles } from "../../rollout/checks/node-obstacles.js";
import { Refusal, reasonsOf } from "../../rollout/checks/refusal.js";
import { withHandovers } from "../../rollout/plan/handover-plan.js";
import type { LiveObjects } from "../../rollout/plan/live-stack.js";
import { planDeployment, type StackPlan } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import { newRights, rightsTexts } from "../../stacks/deploy/new-rights.js";
import { checkConflicts } from "../../stacks/deploy/preconditions.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { dataApartFromDevices } from "./data-and-devices.js";
import { lostNodeObstacles } from "./lost-nodes.js";

/** @returns the plan, without resolved images @throws ClientError */
export async function refuseObstacles(
  invocation: Invocation,
  connection: Connection,
  stack: Stack,
  live: LiveObjects,
): Promise<StackPlan> {
  const flags = new FlagReader(invocation.flags);
  const plan = planDeployment(stack, live, new Map());
  const isGranted = flags.isSet("--allow-privileges") || flags.isSet("--dry-run");
  const gains = isGranted ? [] : newRights(plan, live).filter(({ isPrivilege }) => isPrivilege);
  const conflicts = await reasonsOf(() => checkConflicts(stack, live));
  const ofLabels = await reasonsOf(() => checkPastedLabels(stack, live));
  const nodes = await listNodes(connection);
  const found = [
    ...(stack.obstacles ?? []),
    ...conflicts,
    ...ofLabels,
    ...privilegeObstacles(plan, nodes),
    ...(await dataApartFromDevices(connection, plan, nodes)),
    ...rightsTexts(gains).map((text) => `${text}; add --allow-privileges to grant that`),
    ...(await missingBinds(connection, plan)),
  ];
  // An obstacle of the project's paths has better advice for the same data.
  if (!flags.isSet("--detach") && !stack.obstacles?.length)
    found.push(...(await lostNodeObstacles(connection, plan, nodes)));
  // The leader's check would repeat these. With nothing to refuse or build, it follows at once anyway.
  if (conflicts.length + ofLabels.length === 0 && (found.length > 0 || stack.services.some(({ build }) => build))) {
    const prunes = flags.isSet("--prune");
    found.push(
      ...(await reasonsOf(() => checkChanges(connection, withHandovers(plan, live, prunes).plan, live, false, prunes))),
    );
  }
  if (found.length === 0) return plan;
  throw new Refusal(found);
}
