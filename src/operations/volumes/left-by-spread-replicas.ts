/** Finds the files that the spread replicas of a project leave in anonymous volumes. No pin gives them to a new service. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { keepsVolumes, replicaOf } from "../../model/volumes/replica-volumes.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { isSpread } from "../../model/volumes/volume-use.js";
import { mountsOf } from "../../model/workload.js";
import type { Connection } from "../connection.js";
import { listTasks } from "../objects.js";
import { type KeptCopy, nodesText } from "./filled-copies.js";
import { observeVolumes } from "./left-by-removal.js";

/** The service of each task, by the task's id. */
type SpreadTasks = ReadonlyMap<string, Service>;

/** Lists the tasks of those services whose anonymous volumes only pass from one task to the next. */
export async function spreadTasks(connection: Connection, services: readonly Service[]): Promise<SpreadTasks> {
  const spread = services.filter(({ spec }) => spec && isSpread(spec) && keepsVolumes(replicaOf(spec)));
  const tasks = spread.length > 0 ? await listTasks(connection, { serviceIds: spread.map(({ id }) => id) }) : [];
  return new Map(tasks.map(({ id, serviceId }) => [id, spread.find((service) => service.id === serviceId)!]));
}

/** Returns a warning for each service whose removed tasks have left files. A server may write them when it stops. */
export async function leftAnonymousVolumes(connection: Connection, removed: SpreadTasks): Promise<string[]> {
  if (removed.size === 0) return [];
  const isLeft = ({ taskId, target }: KeptCopy): boolean => {
    const service = removed.get(taskId);
    // A volume that was brought back is mounted by its name, also after the next up.
    return !!service && !mountsOf(service.spec).some((one) => one.source !== "" && cleanPath(one.target) === target);
  };
  const kept = (await observeVolumes(connection))?.kept?.filter(isLeft) ?? [];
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
