/** Lists the revisions of a service, and returns to one of them. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  HistoryService,
  type Revision,
  type RollBackPlan,
  type RollbackChoices,
} from "../../api/generated/tswarm/v1/history.js";
import type { Connection } from "../connection.js";
import { NotFoundError } from "../failure.js";
import { serviceName } from "../objects.js";
import { retryOnConflict } from "../retry-on-conflict.js";
import { lacksReleases } from "./releases.js";

/** Lists the kept revisions, oldest first; the last one is the present specification. @throws RpcError */
export async function listRevisions(connection: Connection, serviceId: string): Promise<readonly Revision[]> {
  return (await connection.call(HistoryService.listRevisions, { serviceId })).revisions;
}

/** @throws NotFoundError, which names the revisions that are kept */
export function findRevision(service: Service, revisions: readonly Revision[], number: number): Revision {
  const found = revisions.find((revision) => revision.number === number);
  if (found) return found;
  const kept = revisions.map((revision) => revision.number).join(", ");
  throw new NotFoundError(
    `service ${serviceName(service)} has no revision ${number}; its history has only these revisions: ${kept}`,
  );
}

/**
 * Rolls a service back to a revision and its image digests. Registry credentials and a migration hold stay.
 * @throws RpcError when the revision is not kept, or needs a secret, config or network that is gone
 */
export async function rollBackTo(
  connection: Connection,
  service: Service,
  revision: number,
  allowsEmptyVolumes?: boolean,
  choices?: RollbackChoices,
): Promise<void> {
  const serviceId = service.id;
  await retryOnConflict(`service ${serviceName(service)}`, service, {
    write: ({ meta }) =>
      connection.call(HistoryService.rollBack, {
        serviceId,
        serviceVersion: meta?.version,
        revision,
        allowsEmptyVolumes,
        choices,
      }),
    reread: async () =>
      (await connection.call(ControlService.getService, { serviceId, insertDefaults: false })).service,
  });
}

/**
 * Asks the leader what a rollback restores. A leader that runs Docker, or a limited certificate, gets no answer.
 * @param revision undefined for the previous specification
 * @throws RpcError when the rollback would be refused, because it opens access
 */
export async function planServiceRollback(
  connection: Connection,
  service: Service,
  revision: Revision | undefined,
  choices?: RollbackChoices,
): Promise<RollBackPlan> {
  const request = { serviceId: service.id, serviceVersion: undefined, revision: revision?.number ?? 0, choices };
  return connection.call(HistoryService.planRollBack, request).catch((error: unknown) => {
    if (!lacksReleases(error)) throw error;
    return { spec: revision ? revision.spec : service.previousSpec, outcome: undefined };
  });
}
