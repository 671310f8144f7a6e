/** Takes a stack back to what it was before a deployment that failed. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { changeService } from "../../client/change-service.js";
import type { Connection } from "../../client/connection.js";
import { FailedAttempts } from "../../client/convergence/failed-attempts.js";
import { pollOrFail } from "../../client/poll.js";
import { remove } from "./clean-up.js";
import { type Change, untilRemovedTasksStop } from "./deploy.js";
import type { LiveObjects } from "./live-stack.js";
import type { RolloutOptions } from "./rollout.js";
import { progressOf } from "./service-progress.js";
import { readStackView } from "./stack-view.js";

/**
 * Undoes the changes of a deployment, and waits until the services run as before.
 * @param live what was there before
 * @param changes what the deployment has done so far
 * @throws ClientError when a change is rejected, or when it takes too long
 */
export async function rollBack(
  connection: Connection,
  stack: string,
  live: LiveObjects,
  changes: readonly Change[],
  options: Pick<RolloutOptions, "now" | "signal" | "waitTimeoutMs" | "tell">,
): Promise<void> {
  const created = changes.filter(({ action }) => action === "created");
  for (const change of created.filter(({ kind }) => kind === "service")) await remove(connection, change);
  const before = live.services.filter(({ id }) =>
    changes.some((change) => change.kind === "service" && change.action === "updated" && change.id === id),
  );
  for (const service of before) {
    await changeService(connection, service, () => service.spec!, {
      restoredSpecVersion: service.specVersion,
      takesOverRoutes: true,
    });
  }
  if (created.length > 0) await untilRemovedTasksStop(connection, stack, options);
  await untilAsBefore(connection, stack, before, options);
  for (const change of created.filter(({ kind }) => kind !== "service")) await remove(connection, change);
}

async function untilAsBefore(
  connection: Connection,
  stack: string,
  services: readonly Service[],
  options: Pick<RolloutOptions, "now" | "signal" | "waitTimeoutMs">,
): Promise<void> {
  const attempts = new Map(services.map(({ id }) => [id, new FailedAttempts()]));
  await pollOrFail(
    options,
    async () => {
      const view = await readStackView(connection, stack);
      const awaited = [...attempts].filter(([id, failed]) => {
        const service = view.services.get(id);
        if (!service) return false;
        failed.note(service);
        const { converged, failure } = progressOf({ ...service, rollbackWanted: true });
        // A service that did not run before the deployment either ends the waiting, too.
        return !converged && failure === undefined && failed.reason(service) === undefined;
      });
      return awaited.length === 0 || undefined;
    },
    (time) => `the services of ${stack} were rolled back, but did not start within ${time}`,
  );
}
