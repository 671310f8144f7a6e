/** Warns when files that were written for `docker compose` will behave differently under `stack deploy`. */
import type { Connection } from "../../operations/connection.js";
import { missingBinds } from "../../rollout/checks/node-obstacles.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { overrideOf } from "../up/project.js";
import type { LoadedStack } from "./load.js";

const OF_PROJECT = "to send the files of a project's folder to the nodes, deploy with tsctl up";

/**
 * Returns warnings that --strict must not count, since such deployments succeed.
 * @param waits whether the deployment waits for its tasks, so that it would fail at a missing path
 * @throws Refusal
 */
export async function composeWarnings(
  connection: Connection,
  stack: LoadedStack,
  plan: StackPlan,
  waits: boolean,
): Promise<readonly string[]> {
  const { request } = stack;
  if (!request) return [];
  const missing = await missingBinds(connection, plan);
  if (missing.length > 0 && waits) throw new Refusal(missing, OF_PROJECT);
  // A user who names several files has left the override file out on purpose.
  const override = request.files.length === 1 && overrideOf(request.files[0]!);
  return [
    ...missing.map((text) => `${text}; ${OF_PROJECT}`),
    ...(override
      ? [
          `${override} is not read; its settings are therefore left out; to apply them, add the file with -c, or use "tsctl up", which reads the file automatically`,
        ]
      : []),
  ];
}
