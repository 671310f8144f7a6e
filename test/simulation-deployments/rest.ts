/** Waits until nothing happens to a stack any more, apart from the restarts of bad versions. */
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentsService } from "../../src/api/generated/tswarm/v1/deployments.js";
import { timestampMs } from "../../src/api/time.js";
import { canRun, variableOf } from "./application.js";
import type { Site } from "./site.js";

/** Longer than the delay of a restart. */
const QUIET_MS = 7000;
const LIMIT_MS = 900_000;
const POLL_MS = 2000;

/** @returns what still happens at the time limit; undefined at rest */
export async function untilAtRest(site: Site): Promise<string | undefined> {
  const endMs = site.now() + LIMIT_MS;
  for (;;) {
    await site.sleep(POLL_MS);
    const reason = await unrest(site);
    if (!reason || site.now() > endMs) return reason;
  }
}

async function unrest(site: Site): Promise<string | undefined> {
  const { services, tasks } = await site.look();
  const isFresh = ({ meta }: Pick<Task, "meta">): boolean => timestampMs(meta?.updatedAt) > site.now() - QUIET_MS;
  const service = services.find(
    (one) =>
      isFresh(one) || [UpdateState.UPDATING, UpdateState.ROLLBACK_STARTED].includes(one.updateStatus?.state ?? 0),
  );
  if (service) return `${service.spec?.annotations?.name}: ${service.updateStatus?.message}`;
  const task = tasks.find(
    (one) =>
      canRun(variableOf(one.spec, "VERSION")) &&
      variableOf(one.spec, "ROLE") !== "sidecar" &&
      (isFresh(one) || isUnderWay(one)),
  );
  if (task) return `${task.annotations?.name} is ${TaskState[task.status!.state]} ${task.status!.err}`;
  if ([...site.disturbances.values()].includes(Number.POSITIVE_INFINITY)) return "a drain or an election";
  const { entries } = await site.connection.call(DeploymentsService.list, { stack: site.stack });
  return entries.some(({ deployment }) => !deployment!.endTime) ? "a deployment" : undefined;
}

function isUnderWay({ status, desiredState }: Task): boolean {
  return status!.state >= TaskState.ASSIGNED && status!.state <= TaskState.RUNNING && status!.state < desiredState;
}
