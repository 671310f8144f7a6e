/** Serves tswarm.v1.Releases. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  ServiceRollback_Action as Action,
  type BeginReleaseRequest,
  type FinishReleaseRequest,
  type ListReleasesRequest,
  type ListReleasesResponse,
  type PlanRollbackRequest,
  type RestoreServiceRequest,
  type RestoreServiceResponse,
} from "../../api/generated/tswarm/v1/releases.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { keptReleases } from "../../model/releases.js";
import { RESOLVED_IMAGES_LABEL } from "../../model/service-images.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { type ControlContext, control, controlWrite } from "../control/context.js";
import { rollBackToSpec } from "../control/roll-back-to.js";
import { createService } from "../control/services.js";
import { specDependencies } from "../task-references.js";
import { releasesOf } from "./release-records.js";
import { obstacleOf, planRestore, planRollback, restorableRelease } from "./release-rollback.js";
import { beginRelease, finishRelease } from "./releases.js";
import { findRevision } from "./revision-records.js";

export function releasesService(context: ControlContext): UntypedServiceImplementation {
  const { store } = context;
  return {
    begin: controlWrite(context, async ({ cause }, request: BeginReleaseRequest) => ({
      number: await store.update((tx) => beginRelease(tx, request, cause?.author)),
    })),
    finish: controlWrite(context, async (_, request: FinishReleaseRequest) => {
      await store.update((tx) => finishRelease(tx, request));
      return {};
    }),
    list: control(context, ({ stack }: ListReleasesRequest) => store.view((read) => listReleases(read, stack))),
    planRollback: control(context, ({ stack, number }: PlanRollbackRequest) =>
      store.view((read) => {
        const release = restorableRelease(read, stack, number);
        return { release, services: planRollback(read, release) };
      }),
    ),
    restoreService: controlWrite(context, restoreService),
  };
}

function listReleases(read: StoreReader, stack: string): ListReleasesResponse {
  const releases = releasesOf(read, stack);
  const obstacles = releases.map((one) => [one.number, obstacleOf(read, one, releases)]).filter(([, text]) => text);
  const payloadIds = keptReleases(releases)
    .flatMap(({ services }) => services)
    .flatMap(({ id, revision }) => findRevision(read, id, revision)?.revision.spec?.task ?? [])
    .flatMap((task) => specDependencies(task).map(({ id }) => id));
  return { releases, obstacles: Object.fromEntries(obstacles), payloadIds: [...new Set(payloadIds)] };
}

async function restoreService(
  context: ControlContext,
  request: RestoreServiceRequest,
): Promise<RestoreServiceResponse> {
  const { number, name, serviceVersion } = request;
  const { action, spec, present, specVersion } = context.store.view((read) => planRestore(read, request));
  if (action === Action.SKIP) throw failedPrecondition(`a rollback does not run the job ${name}`);
  if (!present) {
    const options = { resolve: ResolveImages.NEVER, takesOverRoutes: true };
    const { service } = await createService(context, { spec: withDigests(spec) }, options);
    return { serviceId: service?.id ?? "" };
  }
  if (action === Action.UPDATE) {
    const service = { serviceId: present.id, serviceVersion };
    await rollBackToSpec(context, service, { number, spec, specVersion, isRelease: true });
  }
  return { serviceId: present.id };
}

/** With the label, a creation would take the digests for what a manager has added, and return to the tags. */
function withDigests(spec: ServiceSpec): ServiceSpec {
  const { [RESOLVED_IMAGES_LABEL]: _, ...labels } = spec.annotations!.labels;
  return { ...spec, annotations: { ...spec.annotations!, labels } };
}
