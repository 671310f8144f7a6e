/** The one list of checks that a deployment and a rollback pass before their first change. */
import type { Connection } from "../../operations/connection.js";
import type { CheckOptions } from "../../operations/volumes/check-service.js";
import type { LiveObjects } from "../plan/live-stack.js";
import type { StackPlan } from "../plan/plan.js";
import { checkChanges } from "./check-changes.js";
import { checkVolumes, type PlanWarning } from "./check-volumes.js";

export interface PlanCheckOptions extends CheckOptions {
  readonly ignoreOrder?: boolean;
  readonly isPruned: boolean;
}

/** @throws ClientError that names what would be refused */
export async function runPlanChecks(
  connection: Connection,
  plan: StackPlan,
  live: LiveObjects,
  options: PlanCheckOptions,
): Promise<readonly PlanWarning[]> {
  const ofRoutes = await checkChanges(connection, plan, live, options.ignoreOrder, options.isPruned);
  return [...(await checkVolumes(connection, plan, live, options)), ...ofRoutes];
}
