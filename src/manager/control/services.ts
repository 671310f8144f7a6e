import { isDeepStrictEqual } from "node:util";
import {
  type CreateServiceRequest,
  type GetServiceRequest,
  type GetServiceResponse,
  type ListServiceStatusesRequest,
  type ListServiceStatusesResponse,
  type ListServicesRequest,
  type ListServicesResponse,
  type RemoveServiceRequest,
  type RemoveServiceResponse,
  UpdateServiceRequest_Rollback as Rollback,
  type UpdateServiceRequest,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { NetworkAttachmentConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ServiceWriteResponse } from "../../api/generated/tswarm/v1/service_images.js";
import { withSocketMark } from "../../model/docker-socket.js";
import { DEFAULT_RESTART, DEFAULT_STOP_GRACE, DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { asWritten, withRecords } from "../../model/service-images.js";
import { isSameEndpoint, withStoredForm } from "../../model/task-meaning.js";
import { containerOf, runtimeName } from "../../model/workload.js";
import { failedPrecondition, invalidArgument, notFound, unimplemented } from "../../rpc/status-error.js";
import { newObjectId } from "../../store/object-id.js";
import type { Store } from "../../store/store.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { isAllocated } from "../allocator/published-ports.js";
import { endpointWithoutChoice } from "../allocator/wanted-endpoint.js";
import { checkNoTargetSecret } from "../backups/target-secrets.js";
import { checkServiceUnderDocker, dockerManagers } from "../docker-support.js";
import type { ImageWrite, Resolution } from "../images/image-resolver.js";
import { DEFAULT_RESOLVE, type ResolveOptions } from "../images/resolution-plan.js";
import { checkProxyPorts } from "../ingress/proxy-ports.js";
import { checkRoutes, type RouteWrite } from "../ingress/route-checks.js";
import { forgetClaims, queueClaims } from "../ingress/route-claims.js";
import { checkReadOnlySocket } from "../manager-support.js";
import { isJob, nextJobStatus } from "../orchestrator/new-task.js";
import { holdForSteps } from "../pre-start/pending-runs.js";
import { checkSteps } from "../pre-start/step-checks.js";
import { removeSteps } from "../pre-start/step-runner.js";
import {
  differInCredentialsOnly,
  redactService,
  withCredentialsOf,
  withStoredCredentials,
} from "../registry-credentials.js";
import { checkScheduleSupport } from "../schedules/schedule-checks.js";
import { holdForSchedule, takeoverFacts, versionAcrossRuns } from "../schedules/takeover.js";
import { withReferences } from "../task-references.js";
import { atVersion, type ControlContext, control, controlWrite, type Methods } from "./context.js";
import { anyOf, fitsFilters } from "./filter.js";
import { refreshed, rolledBack, updated } from "./service-revision.js";
import { serviceStatus } from "./service-status.js";
import { checkPortConflicts, checkRemoteLogin } from "./validation/endpoint-spec.js";
import { checkFilesExist } from "./validation/file-references.js";
import { checkAlgorithm } from "./validation/load-balancing.js";
import { checkId } from "./validation/name.js";
import { checkNodeLocalUse } from "./validation/network-use.js";
import { checkPublishAddresses } from "./validation/publish-addresses.js";
import { checkServiceSpec, hasSameRuntime } from "./validation/service-spec.js";
import { checkNamedTemplates } from "./validation/templates.js";
import { checkWireguardPort } from "./validation/wireguard-port.js";
import { checkEffect } from "./validation/without-effect.js";

type WriteOptions = ResolveOptions & Pick<RouteWrite, "takesOverRoutes">;

export function serviceMethods(context: ControlContext): Methods {
  return {
    getService: control(context, (request: GetServiceRequest) => getService(context, request)),
    listServices: control(context, (request: ListServicesRequest) => listServices(context, request)),
    createService: controlWrite(context, createService),
    updateService: controlWrite(context, updateService),
    removeService: controlWrite(context, removeService),
    listServiceStatuses: control(context, (request: ListServiceStatusesRequest) => listStatuses(context, request)),
  };
}

function getService({ store }: ControlContext, { serviceId, insertDefaults }: GetServiceRequest): GetServiceResponse {
  checkId("service", serviceId);
  const service = store.view((read) => read.get("service", serviceId));
  if (!service) throw notFound(`service ${serviceId} not found`);
  const shown = redactService(service);
  return { service: insertDefaults && shown.spec ? { ...shown, spec: withDefaults(shown.spec) } : shown };
}

function listServices({ store }: ControlContext, { filters }: ListServicesRequest): ListServicesResponse {
  const services = store.view((read) => read.all("service"));
  const found = services.filter(
    ({ id, spec }) =>
      fitsFilters(filters, { id, name: spec?.annotations?.name ?? "", labels: spec?.annotations?.labels ?? {} }) &&
      anyOf(filters?.runtimes, (runtime) => runtimeName(spec?.task) === runtime),
  );
  return { services: found.map(redactService) };
}

export async function createService(
  context: ControlContext,
  request: CreateServiceRequest,
  options: WriteOptions = DEFAULT_RESOLVE,
): Promise<ServiceWriteResponse> {
  const { store, random, cause } = context;
  if (!request.spec) throw invalidArgument("invalid argument: service spec is missing");
  const asked = asWritten(request.spec);
  checkServiceSpec(asked, context.clusterPorts);
  store.view((read) => checkServiceUnderDocker(read, "", asked));
  store.view((read) => checkSteps(read, "", asked, context.nodeId));
  store.view((read) => checkScheduleSupport(read, "", asked, context.nodeId));
  store.view((read) => checkReadOnlySocket(read, "", asked, context.nodeId));
  store.view((read) => checkAlgorithm(read, "", asked, context.nodeId));
  store.view((read) => checkPublishAddresses(read, "", asked, context.nodeId));
  await context.checkVolumes?.("", asked);
  const { records, report } = await resolveImages(context, { written: asked, stored: undefined, options });
  const id = newObjectId(random);
  await store.update((tx) => {
    const spec = checkReferences(id, withSocketMark(withRecords(asked, records), undefined), tx);
    const nowMs = store.clock.now();
    checkRoutes(tx, { spec, stored: undefined, takesOverRoutes: options.takesOverRoutes }, nowMs, context.nodeId);
    queueClaims(tx, { id, spec }, undefined);
    const service = holdForSteps(tx, newService(id, spec, nowMs), undefined, nowMs);
    tx.create("service", holdForSchedule(tx, service, undefined, takeoverFacts(context)));
  }, cause);
  return { service: shownService(store, id), report };
}

function newService(id: string, spec: ServiceSpec, nowMs: number): Service {
  const service: Service = {
    id,
    meta: undefined,
    spec,
    specVersion: { index: 0 },
    previousSpec: undefined,
    previousSpecVersion: undefined,
    endpoint: undefined,
    updateStatus: undefined,
    jobStatus: nextJobStatus({ spec }, undefined, nowMs),
    pendingDelete: false,
  };
  return { ...service, endpoint: endpointWithoutChoice(service) };
}

export async function updateService(
  context: ControlContext,
  request: UpdateServiceRequest,
  options: WriteOptions = DEFAULT_RESOLVE,
): Promise<ServiceWriteResponse> {
  const { store, cause } = context;
  const { serviceId, serviceVersion, rollback } = request;
  checkId("service", serviceId);
  const stored = store.view((read) => read.get("service", serviceId));
  const written = request.spec && asWritten(request.spec);
  let images: Partial<Resolution> = {};
  if (rollback === Rollback.NONE) {
    if (!written) throw invalidArgument("invalid argument: service spec is missing");
    checkServiceSpec(written, context.clusterPorts, stored?.spec);
    store.view((read) => checkServiceUnderDocker(read, serviceId, written));
    store.view((read) => checkSteps(read, serviceId, written, context.nodeId));
    store.view((read) => checkReadOnlySocket(read, serviceId, written, context.nodeId));
    store.view((read) => checkAlgorithm(read, serviceId, written, context.nodeId));
    store.view((read) => checkPublishAddresses(read, serviceId, written, context.nodeId));
    await context.checkVolumes?.(serviceId, written);
    // A write with another version fails below.
    const seen = stored && store.view((read) => versionAcrossRuns(read, stored, serviceVersion));
    if (stored && stored.meta?.version?.index === seen?.index) {
      images = await resolveImages(context, { written: withStoredCredentials(written, stored), stored, options });
    }
  }
  await store.update((tx) => {
    const service = tx.get("service", serviceId);
    if (!service) throw notFound(`service ${serviceId} not found`);
    const name = service.spec?.annotations?.name;
    const isRollback = rollback === Rollback.PREVIOUS;
    const asked = isRollback
      ? service.previousSpec
      : written && withSocketMark(withRecords(written, images.records), service.spec);
    if (!asked) throw failedPrecondition(`service ${name} does not have a previous spec`);
    if (asked.annotations?.name !== name) throw unimplemented("renaming services is not supported");
    if (asked.mode?.$case !== service.spec?.mode?.$case) throw unimplemented("service mode change is not allowed");
    const checked = checkReferences(serviceId, withCredentials(asked, request, service), tx);
    if (isRollback) checkServiceUnderDocker(tx, serviceId, checked);
    if (isRollback) checkPublishAddresses(tx, serviceId, checked, context.nodeId);
    checkScheduleSupport(tx, serviceId, checked, context.nodeId);
    const spec = !isRollback && dockerManagers(tx).length > 0 ? withStoredForm(checked, service.spec) : checked;
    const nowMs = store.clock.now();
    const { takesOverRoutes } = options;
    if (!isRollback) checkRoutes(tx, { spec, stored: service, takesOverRoutes }, nowMs, context.nodeId);
    queueClaims(tx, { id: serviceId, spec }, service);
    const hasCredentials = containerOf(asked.task)?.pullOptions !== undefined;
    const isRefresh = !isRollback && hasCredentials && differInCredentialsOnly(spec, service.spec!);
    const revise = isRollback ? rolledBack : isRefresh ? refreshed : updated;
    const jobStatus = nextJobStatus({ spec }, service, nowMs);
    // A look-up may take seconds. What the cluster itself has written meanwhile, such as the status of an update, is no conflict.
    const isCurrent = images.report?.isLookedUp && service.spec === stored?.spec;
    const revised = atVersion(
      { ...revise(service, spec, nowMs), jobStatus },
      isCurrent ? service.meta?.version : versionAcrossRuns(tx, service, serviceVersion),
    );
    const held = isRollback ? revised : holdForSteps(tx, revised, service, nowMs);
    tx.update("service", holdForSchedule(tx, held, service, takeoverFacts(context)));
  }, cause);
  return { service: shownService(store, serviceId), report: images.report };
}

/** Finds the records of a specification's tags. @throws StatusError (INVALID_ARGUMENT) for a tag that does not exist */
async function resolveImages({ images }: ControlContext, write: ImageWrite): Promise<Partial<Resolution>> {
  const resolution = await images?.()?.resolve(write);
  if (resolution?.report.refusal) throw invalidArgument(resolution.report.refusal);
  return resolution ?? {};
}

/** Adds the newest credentials that are known for the registry of the specification's image. */
function withCredentials(asked: ServiceSpec, request: UpdateServiceRequest, service: Service): ServiceSpec {
  if (request.rollback === Rollback.PREVIOUS) return [service.spec, request.spec].reduce(withCredentialsOf, asked);
  return withStoredCredentials(asked, service);
}

function shownService(store: Store, id: string): Service | undefined {
  const service = store.view((read) => read.get("service", id));
  return service && redactService(service);
}

/** Removes a service at once; its tasks are removed afterwards. */
async function removeService(
  { store, cause }: ControlContext,
  { serviceId }: RemoveServiceRequest,
): Promise<RemoveServiceResponse> {
  checkId("service", serviceId);
  await store.update((tx) => {
    const service = tx.get("service", serviceId);
    if (!service) throw notFound(`service ${serviceId} not found`);
    removeSteps(tx, service);
    forgetClaims(tx, serviceId);
    tx.remove("service", serviceId);
  }, cause);
  return {};
}

function listStatuses(
  { store }: ControlContext,
  { services }: ListServiceStatusesRequest,
): ListServiceStatusesResponse {
  return store.view((read) => ({ statuses: services.map((id) => serviceStatus(id, read)) }));
}

/**
 * Checks what a service needs from the cluster.
 * @returns the specification with the ids of its networks, and with references to the secrets and configs that its process names
 * @throws StatusError
 */
export function checkReferences(serviceId: string, asked: ServiceSpec, read: StoreReader): ServiceSpec {
  const spec = withReferences(asked);
  if (spec.task) checkFilesExist(spec.task, read);
  checkNoTargetSecret(read, spec);
  checkNamedTemplates(spec, read);
  checkPortConflicts(serviceId, spec.endpoint, read);
  checkWireguardPort(spec.endpoint, read);
  checkProxyPorts(spec, read.get("service", serviceId)?.spec, read);
  checkEffect(spec, read.get("service", serviceId), read);
  checkRemoteLogin(spec, read.get("service", serviceId)?.spec, read);
  const needsIngress = (spec.endpoint?.ports ?? []).some(isAllocated);
  if (needsIngress && !read.all("network").some((network) => network.spec?.ingress)) {
    throw failedPrecondition("service needs ingress network, but no ingress network is present");
  }
  if (!spec.task?.networks.length && spec.networks.length === 0) return spec;
  const byId = (attachments: readonly NetworkAttachmentConfig[]) => resolveNetworks(attachments, read);
  const resolved = {
    ...spec,
    task: spec.task && { ...spec.task, networks: byId(spec.task.networks) },
    networks: byId(spec.networks),
  };
  const stored = read.get("service", serviceId)?.spec;
  // Docker stores combinations that are refused here, and such a service must still be scaled.
  const isKnown = stored && hasSameRuntime(resolved, stored) && isSameEndpoint(resolved.endpoint, stored.endpoint);
  if (!isKnown || !isDeepStrictEqual(resolved.task?.networks, stored.task?.networks)) checkNodeLocalUse(resolved, read);
  return resolved;
}

function resolveNetworks(
  attachments: readonly NetworkAttachmentConfig[],
  read: StoreReader,
): readonly NetworkAttachmentConfig[] {
  const resolved = attachments.map((attachment) => {
    const { target } = attachment;
    const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
    if (!network) throw notFound(`network ${target} not found`);
    if (network.spec?.ingress) {
      throw invalidArgument(
        `Service cannot be explicitly attached to the ingress network "${network.spec.annotations?.name}"`,
      );
    }
    return target === network.id ? attachment : { ...attachment, target: network.id };
  });
  if (new Set(resolved.map(({ target }) => target)).size < resolved.length) {
    throw invalidArgument("TaskSpec: duplicate network");
  }
  return resolved;
}

function withDefaults(spec: ServiceSpec): ServiceSpec {
  return {
    ...spec,
    task: spec.task && { ...spec.task, restart: spec.task.restart ?? DEFAULT_RESTART, runtime: runtimeOf(spec.task) },
    // Jobs have neither of these settings: with them, a client could not send the specification back unchanged.
    ...(isJob({ spec } as Service)
      ? {}
      : { update: spec.update ?? DEFAULT_UPDATE, rollback: spec.rollback ?? DEFAULT_UPDATE }),
  };
}

/** Adds how long a container has to stop, which clients of Docker expect among the defaults. */
function runtimeOf({ runtime }: TaskSpec): TaskSpec["runtime"] {
  if (runtime?.$case !== "container" || runtime.value.stopGracePeriod) return runtime;
  return { $case: "container", value: { ...runtime.value, stopGracePeriod: DEFAULT_STOP_GRACE } };
}
