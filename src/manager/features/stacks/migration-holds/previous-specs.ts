/** Keeps the version to which a service rolls back when `tsctl migrate` adds or removes its migration hold. */
import { type Resource, Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../../../async/attempt.js";
import {
  heldNode,
  isHoldChange,
  isSameButForHold,
  PREVIOUS_SPECS_KIND,
  withHold,
} from "../../../../model/volumes/migration-hold.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import { dockerManagers } from "../../../docker-guards/docker-managers.js";
import { withCredentialsOf, withoutCredentials } from "../../../task-rules/registry-credentials.js";

const ENDED: readonly (UpdateState | undefined)[] = [UpdateState.COMPLETED, UpdateState.ROLLBACK_COMPLETED];

/** An update of the hold alone keeps the previous specification, and neither resumes nor ends the user's own update. */
export function afterHoldChange(before: Service, service: Service): Service {
  if (!isHoldChange(before.spec, service.spec)) return service;
  const updateStatus = ENDED.includes(before.updateStatus?.state) ? undefined : before.updateStatus;
  return { ...withPreviousOf(service, before), updateStatus };
}

/** Returns what a rollback writes. It keeps the present hold, and restores a removed one only while Docker may lead. */
export function rollbackSpec(previous: ServiceSpec, service: Service, read: StoreReader): ServiceSpec {
  const lost = dockerManagers(read).length > 0 ? heldNode(previous) : undefined;
  return withHold(previous, heldNode(service.spec) ?? lost);
}

/** Restores the previous specifications that holds overwrote under a Docker leader, from the migration's copies. */
export async function restorePreviousSpecs(store: Store): Promise<void> {
  const copies = store.view((read) => read.find("resource", "kind", PREVIOUS_SPECS_KIND));
  await store.batch(copies, (tx, copy) => {
    if (!tx.get("resource", copy.id)) return;
    tx.remove("resource", copy.id);
    const saved = savedService(copy);
    const service = saved && tx.get("service", saved.id);
    if (service && isOverwritten(service, saved)) tx.update("service", withPreviousOf(service, saved));
  });
}

/** Any manager can write a resource, and one that cannot be read must not keep a leader from starting. */
function savedService({ payload }: Resource): Service | undefined {
  return payload && attempt(() => Service.decode(payload.value));
}

/** Whether the service has changed only by holds since the copy was saved, so that the copy is still current. */
function isOverwritten({ spec, previousSpec }: Service, saved: Service): boolean {
  return isHoldChange(previousSpec, spec) && isSameButForHold(saved.spec, withoutCredentials(spec!));
}

/** The previous specification gets the present hold, since Docker's leaders roll back to it as it is. */
function withPreviousOf(service: Service, { previousSpec: previous, previousSpecVersion }: Service): Service {
  const previousSpec = previous && withHold(withCredentialsOf(previous, service.spec), heldNode(service.spec));
  return { ...service, previousSpec, previousSpecVersion };
}
