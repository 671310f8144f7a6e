/** Implements `tsctl up --dry-run`: shows the plan, and names the builds that it has left out. */
import type { Connection } from "../../operations/connection.js";
import { checkLevel } from "../../operations/levels.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { visible } from "../render/table.js";
import type { DeploymentCommand } from "../stack/deploy.js";
import { showDifferences } from "../stack/diff.js";
import type { LoadedStack } from "../stack/load.js";

export async function dryRun(
  { invocation, checkStrict }: DeploymentCommand,
  connection: Connection,
  stack: LoadedStack,
  showMore?: (plan: StackPlan) => void,
): Promise<number> {
  await checkLevel(connection);
  const status = await showDifferences(invocation, connection, stack, showMore);
  const unbuilt = stack.services.flatMap(({ name, build }) => (build ? name : []));
  if (unbuilt.length > 0)
    invocation.terminal.writeError(
      `would build ${visible(unbuilt.join(", "))}, and then update each service whose image has changed\n`,
    );
  checkStrict("nothing was changed");
  return status;
}
