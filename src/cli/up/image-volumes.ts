/** Compose passes the volumes that only an image declares on to the next container. A new task starts without them. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Connection } from "../../client/connection.js";
import { listNodes, listTasks } from "../../client/objects.js";
import { anonymousData } from "../../model/volumes/unpinned-data.js";
import type { Plan } from "../../stacks/deploy/plan.js";
import { Refusal } from "../../stacks/deploy/refusal.js";
import { replacesTasks } from "../../stacks/deploy/service-change.js";
import { STACK_LABEL } from "../../stacks/stack.js";

/** @throws ClientError */
export async function refuseLostVolumes(connection: Connection, plan: Plan): Promise<void> {
  const filters = { labels: { [STACK_LABEL]: plan.stack }, desiredStates: [TaskState.RUNNING] };
  const lost = lostVolumes(plan, ...(await Promise.all([listTasks(connection, filters), listNodes(connection)])));
  if (lost.length === 0) return;
  throw new Refusal([
    ...lost,
    'save what you need with "tsctl cp", list each path under volumes: to keep it from then on, and add --drop-image-volumes',
  ]);
}

export function lostVolumes({ services }: Plan, tasks: readonly Task[], nodes: readonly Node[]): readonly string[] {
  const nodeOf = ({ nodeId }: Task): Node | undefined => nodes.find(({ id }) => id === nodeId);
  return services.flatMap(({ wanted, live, changes }) => {
    const replaced = replacesTasks(changes) ? tasks.filter(({ serviceId }) => serviceId === live?.id) : [];
    const paths = [...new Set(replaced.flatMap((task) => anonymousData(task, nodeOf(task), live)))].join(", ");
    return paths ? `service ${wanted.name} would lose its files in ${paths}, a VOLUME of its image` : [];
  });
}
