/** Refuses a deployment or a rollback that needs a feature which Docker's leader lacks. */
import type { DeploymentPlan } from "../../api/generated/tswarm/v1/deployments.js";
import type { SpecWrite } from "../../migrate/check/docker-leader.js";
import type { Connection } from "../../operations/connection.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { type LiveObjects, nameOf } from "../../rollout/plan/live-stack.js";
import { planDeployment } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { featureRefusals } from "../manager-features.js";

/** Docker's leader cannot run a project of `tsctl up`, so even an unchanged one is refused. @throws Refusal */
export function checkStackFeatures(connection: Connection, stack: Stack, live: LiveObjects): Promise<void> {
  return refuse(connection, () =>
    planDeployment(stack, live, new Map()).services.flatMap(({ action, wanted: { spec }, live: present }) => {
      if (stack.meaning === "compose") return { spec, before: undefined };
      return action === "keep" ? [] : { spec, before: present?.spec };
    }),
  );
}

/** @throws Refusal */
export function checkRollbackFeatures(connection: Connection, { services }: DeploymentPlan): Promise<void> {
  return refuse(connection, () => services.flatMap(({ spec, before }) => (spec ? { spec, before: before?.spec } : [])));
}

async function refuse(connection: Connection, writes: () => readonly SpecWrite[]): Promise<void> {
  const reasons = [...Map.groupBy(await featureRefusals(connection, writes), ({ reason }) => reason)].map(
    ([reason, all]) => `${all.length > 1 ? "services" : "service"} ${shortList(all.map(nameOf))}: ${reason}`,
  );
  if (reasons.length > 0) throw new Refusal(reasons);
}
