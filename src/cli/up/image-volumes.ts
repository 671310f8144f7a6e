/** Refuses to replace tasks that have data in an image's `VOLUME`. Compose keeps it, but a new task starts empty. */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { anonymousData } from "../../model/volumes/unpinned-data.js";
import type { Connection } from "../../operations/connection.js";
import { listNodes, listTasks } from "../../operations/objects.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { replacesTasks } from "../../rollout/plan/service-change.js";
import { STACK_LABEL } from "../../rollout/stack.js";

/** A service whose tasks end, with its name in the file. */
interface Replaced {
  readonly name: string;
  readonly live: Service | undefined;
}

/** @throws ClientError */
export async function refuseReplacement(
  connection: Connection,
  stack: string,
  services: readonly Replaced[],
): Promise<void> {
  const filters = { labels: { [STACK_LABEL]: stack }, desiredStates: [TaskState.RUNNING] };
  const lost = lossesOf(services, ...(await Promise.all([listTasks(connection, filters), listNodes(connection)])));
  if (lost.length === 0) return;
  throw new Refusal(
    lost,
    'the files are in an anonymous volume, which is not reused when the service next starts; if you need the files, first copy them out with "tsctl cp"; to continue anyway, add --drop-image-volumes; to keep such files in future, mount a named volume at each of these paths',
  );
}

export function replacedBy({ services }: StackPlan): readonly Replaced[] {
  return services.flatMap(({ wanted, live, changes }) => (replacesTasks(changes) ? { name: wanted.name, live } : []));
}

export function lossesOf(services: readonly Replaced[], tasks: readonly Task[], nodes: readonly Node[]): string[] {
  const nodeOf = ({ nodeId }: Task): Node | undefined => nodes.find(({ id }) => id === nodeId);
  return services.flatMap(({ name, live }) => {
    const own = tasks.filter(({ serviceId }) => serviceId === live?.id);
    const paths = [...new Set(own.flatMap((task) => anonymousData(task, nodeOf(task), live)))].join(", ");
    return paths ? `service ${name} would lose its files in ${paths}, a VOLUME of its image` : [];
  });
}
