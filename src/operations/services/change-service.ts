import { isDeepStrictEqual } from "node:util";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { RollbackChoices } from "../../api/generated/tswarm/v1/history.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { EMPTY_VOLUMES_MARK } from "../../model/stacks/releases.js";
import { choiceMarks } from "../../model/updates/rollback-choices.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";
import { asOwnClient, type ImageOptions, type Written, writeService } from "../image/service-writes.js";
import { serviceName } from "../objects.js";
import { retryOnConflict } from "../retry-on-conflict.js";

/**
 * Changes a service as it is at this moment; when another client has changed it in the meantime, the change is applied to the new version.
 * @param change turns the present specification into the wanted one, and is called again for every retry
 * @throws ClientError when the change is rejected
 */
export function changeService(
  connection: Connection,
  service: Service,
  change: (spec: ServiceSpec) => ServiceSpec,
  images: ImageOptions = {},
): Promise<Written> {
  return retryOnConflict(`service ${serviceName(service)}`, service, {
    async write(current) {
      if (current.spec === undefined) throw new ClientError(`service ${current.id} has no specification to change`);
      const spec = change(current.spec);
      const write = { serviceId: current.id, serviceVersion: current.meta?.version, spec };
      return writeService(connection, write, { ...asOwnClient(current.spec, spec), ...images });
    },
    reread: () => readAgain(connection, service),
  });
}

/** Returns the options of a forced update that is meant as a restart. A project's replicas keep their containers and images, as under Compose. */
export function restartOptions({ spec }: Service): ImageOptions {
  return hasComposeMeaning(spec?.annotations?.labels) ? { resolve: ResolveImages.NEVER, isRestart: true } : {};
}

/** Returns the service to the specification before the last update. */
export async function rollBackService(
  connection: Connection,
  service: Service,
  allowsEmptyVolumes = false,
  choices: RollbackChoices = {},
): Promise<void> {
  const { spec } = service;
  const labels = {
    ...spec?.annotations?.labels,
    ...(allowsEmptyVolumes && { [EMPTY_VOLUMES_MARK]: "true" }),
    ...choiceMarks(choices),
  };
  await retryOnConflict(`service ${serviceName(service)}`, service, {
    write: ({ meta }) =>
      connection.call(ControlService.updateService, {
        serviceId: service.id,
        serviceVersion: meta?.version,
        spec: spec && { ...spec, annotations: { ...spec.annotations!, labels } },
        rollback: Rollback.PREVIOUS,
      }),
    // A running update writes its status. After any other change, this is no longer the rollback that was meant.
    async reread() {
      const present = await readAgain(connection, service);
      if (!present || isDeepStrictEqual([present.spec, present.previousSpec], [service.spec, service.previousSpec]))
        return present;
      throw new ClientError(
        `service ${serviceName(service)} was changed by someone else in the meantime; inspect the service, and try again`,
      );
    },
  });
}

async function readAgain(connection: Connection, { id }: Service): Promise<Service | undefined> {
  return (await connection.call(ControlService.getService, { serviceId: id, insertDefaults: false })).service;
}
