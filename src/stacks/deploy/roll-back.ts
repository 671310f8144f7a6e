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
import { isStopped } from "../../model/stopped-service.js";
import { remove } from "./clean-up.js";
import { type Change, untilRemovedTasksStop } from "./deploy.js";
import { untilGivenBack } from "./handovers.js";
import type { LiveObjects } from "./live-stack.js";
import type { Handover } from "./plan.js";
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
  handovers: readonly Handover[] = [],
): Promise<readonly string[]> {
  const was = (action: Change["action"], { id }: Service) =>
    changes.some((change) => change.kind === "service" && change.action === action && change.id === id);
  const pruned = handovers.find(({ predecessor }) => was("removed", predecessor));
  if (pruned) throw new ClientError(`service ${serviceName(pruned.predecessor)} is already removed`);
  const created = changes.filter(({ action }) => action === "created");
  for (const change of created.filter(({ kind }) => kind === "service")) await remove(connection, change);
  const notes = new Map<string, string>();
  const restoreAll = async (services: readonly Service[]) => {
    for (const service of services) await restoreService(connection, service, notes);
  };
  const updated = live.services.filter((service) => was("updated", service));
  const stopped = handovers.filter(({ predecessor }) => was("stopped", predecessor));
  const names = stopped.flatMap(({ successors }) => successors.map(({ name }) => name));
  const takers = updated.filter((service) => names.includes(serviceName(service)));
  if (stopped.length > 0) {
    // Handovers are undone first, because the other services may need the predecessors in order to start.
    await restoreAll(takers);
    await untilRemovedTasksStop(connection, stack, options);
    await untilGivenBack(connection, stack, takers, options);
    // A second server does not return, and a service that shared a port before may have to wait for it now.
    const back = stopped.filter(({ successors }) =>
      successors.every(({ isNew, kind }) => isNew || kind !== "database"),
    );
    await restoreAll(back.map(({ predecessor }) => predecessor));
    const awaited = back.flatMap(({ predecessor, successors }) =>
      successors.every(({ isNew }) => isNew) ? predecessor : [],
    );
    await untilAsBefore(connection, stack, awaited, options);
  }
  await restoreAll(updated.filter((service) => !takers.includes(service)));
  if (created.length > 0) await untilRemovedTasksStop(connection, stack, options);
  await untilAsBefore(connection, stack, updated, options);
  for (const change of created.filter(({ kind }) => kind !== "service")) await remove(connection, change);
  return [...notes.values()];
}

/** @param notes gets a line, by the service's id, if it keeps restrictions */
async function restoreService(connection: Connection, service: Service, notes: Map<string, string>): Promise<void> {
  const restore = (failed: ServiceSpec): ServiceSpec => {
    if (isStopped(failed) || isStopped(service.spec)) return service.spec!;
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
