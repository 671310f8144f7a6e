/** Finds the files that the spread replicas of a project leave in anonymous volumes. No pin gives them to a new service. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { keepsVolumes, replicaOf } from "../../model/volumes/replica-volumes.js";
import { isSpread } from "../../model/volumes/volume-use.js";
import type { Connection } from "../connection.js";
import { listTasks } from "../objects.js";
import { nodesText } from "./filled-copies.js";
import { observeVolumes } from "./left-by-removal.js";

/** Lists the tasks of those services whose anonymous volumes only pass from one task to the next. */
export async function spreadTasks(connection: Connection, services: readonly Service[]): Promise<readonly Task[]> {
  const spread = services.filter(({ spec }) => spec && isSpread(spec) && keepsVolumes(replicaOf(spec)));
  return spread.length > 0 ? listTasks(connection, { serviceIds: spread.map(({ id }) => id) }) : [];
}

/** Returns a warning for each service whose removed tasks have left files. A server may write them when it stops. */
export async function leftAnonymousVolumes(connection: Connection, removed: readonly Task[]): Promise<string[]> {
  if (removed.length === 0) return [];
  const taskIds = new Set(removed.map(({ id }) => id));
  const kept = (await observeVolumes(connection))?.kept?.filter(({ taskId }) => taskIds.has(taskId)) ?? [];
  return [...Map.groupBy(kept, ({ service }) => service)].map(([service, copies]) => {
    const targets = [...new Set(copies.map(({ target }) => target))].sort().join(", ");
    const nodes = [...new Map(copies.map((copy) => [copy.node, copy])).values()];
    const where = nodesText(nodes.sort((one, other) => one.node.localeCompare(other.node)));
    return [
      `after the next "tsctl up", ${service} will start without the files that its replicas have written to ${targets}`,
      `these files are in anonymous volumes on ${where}, which are deleted after a week`,
      `to bring the files back after "tsctl up", follow the advice of "tsctl why ${service}"`,
    ].join("; ");
  });
}
