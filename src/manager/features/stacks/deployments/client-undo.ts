/**
 * COMPAT(0.4.0): tsctl undoes a failed deployment by itself, and writes back whatever it has seen before. This step of
 * admission applies the rules of the leader's own undo to those writes.
 */
import { Writer } from "../../../../api/generated/tswarm/v1/service_images.js";
import { isStopped } from "../../../../model/stacks/handover-stop.js";
import type { ServiceVersion } from "../../../../model/updates/last-converged.js";
import { rerunsSchemaMigration, versionToRestore } from "../../../../model/updates/rollback-target.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import type { AdmissionStep, ServiceWrite } from "../../../control/hooks.js";
import { skippedUndo } from "../../../events/service-events.js";
import { isAwaited } from "../../monitoring/history/release-comparison.js";
import { releasesOf, stackOf } from "../../monitoring/history/release-records.js";

export const CLIENT_UNDO: AdmissionStep = {
  paths: ["update"],
  verify(write, read) {
    const { stored } = write;
    const seen = undoneTo(write);
    if (!seen || isSchemaMigration(read, write, seen) || versionToRestore(seen, stored!) === seen) return;
    throw failedPrecondition(
      `cannot roll back service ${serviceName(stored!)}, because the version before this deployment had not started successfully either; correct the stack file and deploy again; to go back to an earlier release instead, upgrade tsctl to the version of the cluster and run "tsctl stack rollback ${stackOf(stored!)}"`,
    );
  },
  // An old schema migration must not run again. It is skipped, since a refusal would end the whole undo.
  apply(service, write, tx, record) {
    const seen = undoneTo(write);
    if (!seen || !isSchemaMigration(tx, write, seen)) return service;
    record(skippedUndo(service));
    return { ...write.stored!, meta: service.meta };
  },
};

/** Returns the version that an older client's undo writes back; undefined for any other write. */
function undoneTo(write: ServiceWrite): ServiceVersion | undefined {
  const { restoredSpec, restoredSpecVersion, spec, writer, stored } = write;
  const isUndo = restoredSpec && writer !== Writer.OWN_CLIENT && stackOf(stored!) && !isStopped(stored!.spec);
  return isUndo ? { spec, specVersion: restoredSpecVersion } : undefined;
}

function isSchemaMigration(read: StoreReader, { stored }: ServiceWrite, seen: ServiceVersion): boolean {
  const awaited = isAwaited(stored!.spec!, releasesOf(read, stackOf(stored!)!));
  return rerunsSchemaMigration(seen, stored, read.find("task", "service", stored!.id), awaited);
}
