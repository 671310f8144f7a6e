/**
 * tsctl up to 0.4.0 undoes a failed deployment by itself, and writes back whatever it has seen before. This step of
 * admission gives such an undo the rules of the leader's own.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { Writer } from "../../api/generated/tswarm/v1/service_images.js";
import { isStopped } from "../../model/stacks/stopped-service.js";
import { hasLeftPrevious } from "../../model/updates/last-converged.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import type { AdmissionStep, ServiceWrite } from "../control/hooks.js";
import { skippedUndo } from "../events/service-events.js";
import { releasesOf, stackOf } from "../history/release-records.js";
import { runsOnce } from "../history/release-versions.js";
import { serviceName } from "../names.js";

export const CLIENT_UNDO: AdmissionStep = {
  paths: ["update"],
  verify(write, read) {
    const { stored, restoredSpecVersion } = write;
    if (!isClientUndo(write) || isMigration(read, stored!) || !wasAbandoned(stored!, restoredSpecVersion!.index))
      return;
    throw failedPrecondition(
      `the version of service ${serviceName(stored!)} before this deployment had not converged either: deploy a good file, or run "tsctl stack rollback ${stackOf(stored!)}" with the cluster's release of tsctl`,
    );
  },
  // An old migration must not run against the present data. A refusal would end the undo of the other services.
  apply(service, write, tx, record) {
    if (!isClientUndo(write) || !isMigration(tx, write.stored!)) return service;
    record(skippedUndo(service));
    return { ...write.stored!, meta: service.meta };
  },
};

function isClientUndo({ restoredSpec, writer, stored }: ServiceWrite): boolean {
  return !!restoredSpec && writer !== Writer.OWN_CLIENT && !!stackOf(stored!) && !isStopped(stored!.spec);
}

/** 0.3.0 records no dependencies, so a service also counts that has completed and is never restarted. */
function isMigration(read: StoreReader, service: Service): boolean {
  return runsOnce(service.spec!, releasesOf(read, stackOf(service)!), read.find("task", "service", service.id));
}

/** Whether a version came after the last one that converged, and is not the present one. */
function wasAbandoned(service: Service, version: number): boolean {
  const { specVersion, previousSpecVersion } = service;
  const converged = hasLeftPrevious(service) ? specVersion : previousSpecVersion;
  return version !== specVersion?.index && version > (converged?.index ?? 0);
}
