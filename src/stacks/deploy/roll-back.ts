/** Takes a stack back to what it was before a deployment that failed. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { changeService } from "../../client/change-service.js";
import type { Connection } from "../../client/connection.js";
import { FailedAttempts } from "../../client/convergence/failed-attempts.js";
import { ClientError } from "../../client/failure.js";
import { serviceName } from "../../client/objects.js";
import { pollOrFail } from "../../client/poll.js";
import { safeRollback } from "../../model/safe-rollback.js";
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
 * @returns a line for each service that keeps restrictions of the deployment
 * @throws ClientError when a change is rejected or would open a route, or when it takes too long
 */
export async function rollBack(
  connection: Connection,
  stack: string,
  live: LiveObjects,
  changes: readonly Change[],
  options: Pick<RolloutOptions, "now" | "signal" | "waitTimeoutMs" | "tell">,
): Promise<readonly string[]> {
  const created = changes.filter(({ action }) => action === "created");
  for (const change of created.filter(({ kind }) => kind === "service")) await remove(connection, change);
  const before = live.services.filter(({ id }) =>
    changes.some((change) => change.kind === "service" && change.action === "updated" && change.id === id),
  );
  const notes = new Map<string, string>();
  for (const service of before) {
    const restore = (failed: ServiceSpec): ServiceSpec => {
      const { spec, note } = safeRollback(failed, service.spec!);
      const text = `service ${serviceName(service)}${note.replace(/^;/, ":")}`;
      if (!spec) throw new ClientError(text);
      if (note !== "") notes.set(service.id, text);
      return spec;
    };
    const { service: present = service } = await connection.call(ControlService.getService, {
      serviceId: service.id,
      insertDefaults: false,
    });
    await changeService(connection, present, restore, {
      restoredSpecVersion: service.specVersion,
      takesOverRoutes: true,
    });
  }
  if (created.length > 0) await untilRemovedTasksStop(connection, stack, options);
  await untilAsBefore(connection, stack, before, options);
  for (const change of created.filter(({ kind }) => kind !== "service")) await remove(connection, change);
  return [...notes.values()];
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
