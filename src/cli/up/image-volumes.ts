/** Refuses to end tasks that have files in an image's `VOLUME`, where the cluster cannot give those to the next task yet. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { allowsDataDefaults } from "../../model/nodes/levels.js";
import { hasBegunKeeping } from "../../model/volumes/replica-volumes.js";
import { anonymousData } from "../../model/volumes/unpinned-data.js";
import type { Connection } from "../../operations/connection.js";
import { readLevel } from "../../operations/levels.js";
import { listNodes, listTasks } from "../../operations/objects.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { replacesTasks } from "../../rollout/plan/service-change.js";
import type { Invocation } from "../invocation.js";

export const DROP_FLAG = "--drop-image-volumes";
export const DROP_HELP =
  "Go on even if tasks lose their files in an image's VOLUME, as they can beside Docker's nodes or during an upgrade";

/** A service whose tasks end, with its name in the file. */
interface EndingService {
  readonly name: string;
  readonly live: Service | undefined;
}

/**
 * This is no rule of the leader, because that may be Docker's or the previous release's in just these clusters.
 * @throws ClientError
 */
export async function refuseLostFiles(
  { flags }: Invocation,
  connection: Connection,
  services: readonly EndingService[],
): Promise<void> {
  const serviceIds = services.flatMap(({ live }) => live?.id ?? []);
  if (flags.dropImageVolumes === true || serviceIds.length === 0) return;
  const [tasks, nodes] = await Promise.all([
    listTasks(connection, { serviceIds, desiredStates: [TaskState.RUNNING] }),
    listNodes(connection),
  ]);
  const lost = services.flatMap(({ name, live }) => {
    const pathsOf = (task: Task): readonly string[] => {
      const node = nodes.find(({ id }) => id === task.nodeId);
      return task.serviceId === live?.id && !hasBegunKeeping(task) ? anonymousData(task, node, live) : [];
    };
    const paths = [...new Set(tasks.flatMap(pathsOf))].join(", ");
    return paths ? `service ${name} would lose its files in ${paths}, a VOLUME of its image` : [];
  });
  if (lost.length === 0 || allowsDataDefaults(await readLevel(connection), nodes)) return;
  const until = nodes.some((node) => isDockerNode(node.description))
    ? "no node of the cluster runs Docker's swarm mode"
    : `the cluster's upgrade is final, which the next "tsctl up" makes it once all nodes are upgraded`;
  throw new Refusal(
    lost,
    `a replica keeps such files only when ${until}; if you need the files, first copy them out with "tsctl cp", and mount a named volume at each of these paths; to go on without the files, add ${DROP_FLAG}`,
  );
}

export function replacedBy({ services }: StackPlan): readonly EndingService[] {
  return services.flatMap(({ wanted, live, changes }) => (replacesTasks(changes) ? { name: wanted.name, live } : []));
}
