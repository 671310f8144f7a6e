/** Serves tswarm.v1.Releases. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  ServiceRollback_Action as Action,
  type BeginReleaseRequest,
  type FinishReleaseRequest,
  type ForgetReleasesRequest,
  type KeepReleasesRequest,
  type ListReleasesRequest,
  type ListReleasesResponse,
  type PlanRollbackRequest,
  type PlanRollbackResponse,
  type RestoreServiceRequest,
  type RestoreServiceResponse,
} from "../../../../api/generated/tswarm/v1/releases.js";
import { ResolveImages } from "../../../../api/generated/tswarm/v1/service_images.js";
import { RESOLVED_IMAGES_LABEL } from "../../../../model/images/service-images.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { type ControlContext, control, controlWrite } from "../../../control/context.js";
import { asRollback } from "../../../control/hooks.js";
import { rollBackToSpec } from "../../../control/roll-back-to.js";
import { createService } from "../../../control/services.js";
import { judgedReleases } from "./release-convergence.js";
import { neededIds } from "./release-needs.js";
import { releasesOf } from "./release-records.js";
import { privateKeysOfStack } from "./release-restrictions.js";
import {
  obstacleOf,
  planRestore,
  planRollback,
  restorableRelease,
  rollbackNotes,
  rollbackOrigin,
  serviceNamed,
  unchangedServices,
  undoneRelease,
} from "./release-rollback.js";
import { beginRelease, finishRelease, forgetReleases, keepReleases, withRevisions } from "./releases.js";
import { checkAnswered } from "./replaced-since.js";
import { runningReleases } from "./running-releases.js";

export function releasesService(context: ControlContext): UntypedServiceImplementation {
  const { store } = context;
  return {
    begin: controlWrite(context, async ({ cause }, request: BeginReleaseRequest) => ({
      number: await withRevisions(store, request.stack, (tx) => beginRelease(tx, request, cause?.author)),
    })),
    finish: controlWrite(context, async (_, request: FinishReleaseRequest) => {
      await withRevisions(store, request.stack, (tx) => finishRelease(tx, request));
      return {};
    }),
    keep: controlWrite(context, async (_, { stack }: KeepReleasesRequest) => {
      await withRevisions(store, stack, (tx) => keepReleases(tx, stack));
      return {};
    }),
    forget: controlWrite(context, async (_, { stack }: ForgetReleasesRequest) => {
      await store.update((tx) => forgetReleases(tx, stack));
      return {};
    }),
    list: control(context, (request: ListReleasesRequest) => store.view((read) => listReleases(read, request))),
    planRollback: control(context, (request: PlanRollbackRequest) => checkedPlan(context, request)),
    restoreService: controlWrite(context, restoreService),
  };
}

function listReleases(read: StoreReader, { stack, includesRunning }: ListReleasesRequest): ListReleasesResponse {
  const releases = releasesOf(read, stack);
  const obstacles = releases.map((one) => [one.number, obstacleOf(read, one, releases)]).filter(([, text]) => text);
  return {
    releases: judgedReleases(read, stack),
    obstacles: Object.fromEntries(obstacles),
    payloadIds: neededIds(read, stack),
    running: includesRunning ? runningReleases(read, stack) : undefined,
  };
}

/** Refuses beforehand what would stop the rollback halfway. @throws StatusError */
async function checkedPlan(
  { store, features, leaderPart }: ControlContext,
  { stack, number, allowsEmptyVolumes, choices }: PlanRollbackRequest,
): Promise<PlanRollbackResponse> {
  const { returns, ...plan } = store.view((read) => {
    const release = restorableRelease(read, stack, number);
    const undone = number === 0 && undoneRelease(read, stack);
    // Scripts roll back after each failed deployment, and must not take back what its undo has kept on purpose.
    if (undone) {
      const notes = [`release ${undone.number} of ${stack} has been rolled back already`];
      return { release, services: unchangedServices(read, stack), notes, isUndone: true, returns: [] };
    }
    const { services, outcome } = planRollback(read, release, choices);
    const returns = services
      .filter(({ action }) => action === Action.UPDATE || action === Action.CREATE)
      .map(({ name, spec }) => ({ spec: spec!, stored: serviceNamed(read, name) }));
    return { release, services, notes: rollbackNotes(read, release), outcome, returns };
  });
  for (const feature of allowsEmptyVolumes ? [] : features.all) {
    const leader = leaderPart?.(feature);
    if (leader) await feature.checkDataExists?.(store, returns, leader);
  }
  return plan;
}

async function restoreService(
  context: ControlContext,
  request: RestoreServiceRequest,
): Promise<RestoreServiceResponse> {
  const { number, name, serviceVersion } = request;
  const { allowsEmptyVolumes, choices } =
    context.store.view((read) => rollbackOrigin(read, request.stack, number)) ?? {};
  const planned = context.store.view((read) => planRestore(read, request));
  const { action, spec, present, specVersion } = planned;
  if (action === Action.SKIP)
    throw failedPrecondition(`job ${name} is not rolled back, because that would run the job again`);
  checkAnswered(planned, choices);
  const privateKeys = context.store.view((read) => privateKeysOfStack(read, request.stack));
  if (!present) {
    const options = {
      resolve: ResolveImages.NEVER,
      takesOverRoutes: true,
      privateKeys,
      ...asRollback(allowsEmptyVolumes),
    };
    const { service } = await createService(context, { spec: withDigests(spec) }, options);
    return { serviceId: service?.id ?? "" };
  }
  if (action === Action.UPDATE) {
    const service = { serviceId: present.id, serviceVersion, allowsEmptyVolumes };
    await rollBackToSpec(context, service, { number, spec, specVersion, isRelease: true, privateKeys });
  }
  return { serviceId: present.id };
}

/** Removes the label of resolved images. With it, the new service would resolve its tags again. */
function withDigests(spec: ServiceSpec): ServiceSpec {
  const { [RESOLVED_IMAGES_LABEL]: _, ...labels } = spec.annotations!.labels;
  return { ...spec, annotations: { ...spec.annotations!, labels } };
}
