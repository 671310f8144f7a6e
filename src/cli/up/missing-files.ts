/** Makes `up` replace the tasks that Docker, or tswarm 0.4.0 or earlier, has started without the project's files. */

import { hasProjectFiles, lacksProjectFiles } from "../../model/stacks/project-files.js";
import { containerOf } from "../../model/workload.js";
import { listTasks } from "../../operations/objects.js";
import { nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { visible } from "../render/table.js";
import type { SelectionFacts, StageResult } from "./stage.js";

/** @throws ClientError */
export async function replaceTasksWithoutFiles(stack: Stack, facts: SelectionFacts): Promise<StageResult> {
  const { given, connection, nodes, live } = facts;
  const serviceIds = live.services
    .filter((one) => stackOf(one) === stack.name && hasProjectFiles(containerOf(one.spec?.task)))
    .map(({ id }) => id);
  if (serviceIds.length === 0) return { stack };
  const tasks = await listTasks(connection, { serviceIds });
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const lacking = new Set(
    tasks.filter((task) => lacksProjectFiles(task, byId.get(task.nodeId))).map((task) => task.serviceAnnotations?.name),
  );
  const forced = stack.services.filter((one) => lacking.has(nameOf(one)));
  if (forced.length === 0) return { stack };
  const names = visible(shortList(forced.map(nameOf)));
  given.terminal.writeError(
    `the tasks of ${names} were started without the files that they mount from the project's folder, so this deployment replaces the tasks\n`,
  );
  const services = stack.services.map((one) => (forced.includes(one) ? { ...one, isForced: true } : one));
  return { stack: { ...stack, services } };
}
