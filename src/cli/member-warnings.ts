/** Finds out which members a command is about to stop, and prints the warnings for services without a budget. */
import type { Node, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  type NodeSpec,
  type ServiceSpec,
} from "../api/generated/docker/swarmkit/v1/specs.js";
import { volumeUses } from "../model/volumes/volume-use.js";
import type { Connection } from "../operations/connection.js";
import { unlessFailed } from "../operations/failure.js";
import { listServices, nodeName } from "../operations/objects.js";
import { groupWarnings, lacksBudget } from "../operations/warnings/member-warnings.js";
import { fits, stopWarnings, updateStop } from "../operations/warnings/stop-warnings.js";
import type { StackPlan } from "../rollout/plan/plan.js";
import type { Invocation } from "./invocation.js";
import { printWarnings } from "./render/warnings.js";

/** Warns before a drain, or a change of labels that evicts tasks. @param atOnce how many of a service's members stop at a time */
export async function warnOfNodeChange(
  invocation: Invocation,
  connection: Connection,
  node: Node,
  spec: NodeSpec,
  atOnce?: number,
): Promise<void> {
  if (isDrained(node)) return;
  const changed = { ...node, spec };
  const cause = `the ${isDrained(changed) ? "drain of" : "update of node"} ${nodeName(node)}`;
  await warn(invocation, connection, await servicesWithoutBudget(connection), (service, view) => {
    const isHere = ({ nodeId }: Task) => nodeId === node.id;
    if (!view.tasksOf(service.id).some(isHere) || (!isDrained(changed) && fits(service.spec, changed)))
      return undefined;
    // The tasks of a node that was drained a moment ago may not have been told to stop yet.
    return { cause, stops: (task) => isHere(task) || isDrained(view.node(task.nodeId)), atOnce };
  });
}

/** Warns before the tasks that use a volume stop. @param toNodeId the target of a move; tasks that are there already stay */
export async function warnOfVolumeStop(
  invocation: Invocation,
  connection: Connection,
  volume: string,
  toNodeId?: string,
): Promise<void> {
  const cause = `the ${toNodeId === undefined ? "backup" : "move"} of ${volume}`;
  const stops = (task: Task) => task.nodeId !== toNodeId && volumeUses(task).some(({ name }) => name === volume);
  await warn(invocation, connection, await servicesWithoutBudget(connection), () => ({ cause, stops }));
}

export async function warnOfUpdate(
  invocation: Invocation,
  connection: Connection,
  service: Service,
  spec: ServiceSpec,
  kind: "update" | "rollback",
): Promise<void> {
  if (!service.spec || !lacksBudget(spec)) return;
  // The comparison is loaded only here, so that other services are updated faster.
  const { updateWarnings } = await import("../rollout/checks/update-warnings.js");
  printWarnings(invocation.terminal, await updateWarnings(connection, service, spec, kind));
}

export async function warnOfDeployment(
  invocation: Invocation,
  connection: Connection,
  { services }: StackPlan,
): Promise<void> {
  const { replacesTasks } = await import("../rollout/plan/service-change.js");
  const updated = services.filter(({ action }) => action === "update");
  const live = updated.flatMap(({ live, wanted }) => (live && lacksBudget(wanted.spec) ? live : []));
  await warn(invocation, connection, live, (service, view) => {
    const { wanted, changes } = updated.find((one) => one.live === service)!;
    return updateStop("update", wanted.spec, replacesTasks(changes), view);
  });
  const replaced = updated.flatMap(({ wanted: { name, spec, dependsOn }, changes }) => {
    const after = invocation.flags.waitOrder === false ? [] : dependsOn.map(({ service }) => service);
    return replacesTasks(changes) ? { name, spec, after } : [];
  });
  printWarnings(invocation.terminal, groupWarnings(replaced));
}

async function warn({ terminal }: Invocation, ...question: Parameters<typeof stopWarnings>): Promise<void> {
  printWarnings(terminal, await stopWarnings(...question));
}

async function servicesWithoutBudget(connection: Connection): Promise<readonly Service[]> {
  return ((await unlessFailed(listServices(connection))) ?? []).filter(({ spec }) => lacksBudget(spec));
}

function isDrained(node: Node | undefined): boolean {
  return node?.spec?.availability === Availability.DRAIN;
}
