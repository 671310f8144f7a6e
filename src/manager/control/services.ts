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
import { Service, type Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState, type Version } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RollbackChoices } from "../../api/generated/tswarm/v1/history.js";
import type { ServiceWriteResponse } from "../../api/generated/tswarm/v1/service_images.js";
import { asWritten } from "../../model/images/service-images.js";
import { DEFAULT_STOP_GRACE, DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { restartPolicyOf } from "../../model/schedules/labels.js";
import { EMPTY_VOLUMES_MARK } from "../../model/stacks/releases.js";
import { isSameTask } from "../../model/task-meaning.js";
import { previousVersion } from "../../model/updates/last-converged.js";
import type { ManualRollback } from "../../model/updates/manual-rollback.js";
import { markedChoices } from "../../model/updates/rollback-choices.js";
import { withRestrictionsByHand } from "../../model/updates/set-by-hand.js";
import { containerOf, runtimeName } from "../../model/workload.js";
import { failedPrecondition, StatusError, unimplemented } from "../../rpc/status-error.js";
import { newObjectId } from "../../store/object-id.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { endpointWithoutChoice } from "../allocator/wanted-endpoint.js";
import { serviceName } from "../calls/names.js";
import { givenSpec } from "../calls/refusals.js";
import { isJob } from "../orchestrator/new-task.js";
import { basisOf, openingRefusal, rollbackByHand } from "../task-rules/kept-restrictions.js";
import { redactService, withCredentialsOf } from "../task-rules/registry-credentials.js";
import { missingObjects } from "../task-rules/task-references.js";
import { writeService } from "./admission.js";
import { type ControlContext, controlMethods, findService, type Methods } from "./context.js";
import { anyOf, fitsFilters, namedBySpec } from "./filter.js";
import { asRollback, type ControlHooks, type ServiceWrite } from "./hooks.js";
import { rewritten, rolledBack, rolledBackAgain, undone } from "./service-revision.js";
import { serviceStatus } from "./service-status.js";
import { isLeavingFailure } from "./unfinished-update.js";
import { restores } from "./write-meaning.js";

type WriteOptions = Pick<
  ServiceWrite,
  | "resolve"
  | "restoredSpecVersion"
  | "takesOverRoutes"
  | "writer"
  | "whenHeld"
  | "isRestart"
  | "emptyVolumes"
  | "privateKeys"
>;

export function serviceMethods(context: ControlContext): Methods {
  return controlMethods(
    context,
    { getService, listServices, listServiceStatuses },
    { createService, updateService, removeService },
  );
}

function getService({ store }: ControlContext, { serviceId, insertDefaults }: GetServiceRequest): GetServiceResponse {
  const shown = redactService(store.view((read) => findService(read, serviceId)));
  return { service: insertDefaults && shown.spec ? { ...shown, spec: withDefaults(shown.spec) } : shown };
}

function listServices({ store }: ControlContext, { filters }: ListServicesRequest): ListServicesResponse {
  const services = store.view((read) => read.all("service"));
  const found = services.filter(
    (service) =>
      fitsFilters(filters, namedBySpec(service)) &&
      anyOf(filters?.runtimes, (runtime) => runtimeName(service.spec?.task) === runtime),
  );
  return { services: found.map(redactService) };
}

export async function createService(
  context: ControlContext,
  request: CreateServiceRequest,
  options: WriteOptions = {},
): Promise<ServiceWriteResponse> {
  const asked = { spec: writtenSpec(request), serviceId: newObjectId(context.random), stored: undefined };
  return writeService({ ...options, ...asked, context, path: "create" }, ({ spec }) => {
    const service = { ...Service.fromPartial({ id: asked.serviceId, specVersion: { index: 0 } }), spec };
    return { ...service, endpoint: endpointWithoutChoice(service) };
  });
}

export async function updateService(
  context: ControlContext,
  request: UpdateServiceRequest,
  options: WriteOptions = {},
): Promise<ServiceWriteResponse> {
  const { serviceId, serviceVersion } = request;
  const stored = context.store.view((read) => findService(read, serviceId));
  const name = serviceName(stored);
  const isRollback = request.rollback === Rollback.PREVIOUS;
  const choices = isRollback ? markedChoices(request.spec?.annotations?.labels) : undefined;
  const isRepeated = isRollback && context.store.view((read) => isLeavingFailure(read, stored));
  // A rollback gets the newest credentials that are known for the registry of its image.
  const asked = isRollback
    ? [stored.spec, request.spec].reduce<ServiceSpec>(
        withCredentialsOf,
        context.store.view((read) => plainRollback(read, stored, choices).spec),
      )
    : withRestrictionsByHand(options.restoredSpecVersion ? undefined : stored.spec, writtenSpec(request));
  if (asked.annotations?.name !== name) throw unimplemented("renaming services is not supported");
  if (asked.mode?.$case !== stored.spec?.mode?.$case) throw unimplemented("service mode change is not allowed");
  const hasCredentials = containerOf(asked.task)?.pullOptions !== undefined;
  const path = isRollback ? "rollback" : "update";
  const { restoredSpecVersion: specVersion } = options;
  const restoredSpec = specVersion && earlierSpec(context, stored, specVersion);
  const consent = isRollback && asRollback(request.spec?.annotations?.labels[EMPTY_VOLUMES_MARK] === "true");
  const written = writeService(
    { ...options, ...consent, context, path, serviceId, serviceVersion, spec: asked, stored, restoredSpec, choices },
    ({ stored: before, spec }, nowMs) => {
      if (isRollback) return (isRepeated ? rolledBackAgain : rolledBack)(before!, spec, nowMs);
      // The client's word is not enough, because a rollback skips the pre-start steps.
      const isUndo = restoredSpec && !isJob(stored) && restores({ ...stored, spec: restoredSpec }, spec);
      return isUndo ? undone(before!, { spec, specVersion }, nowMs) : rewritten(before!, spec, nowMs, hasCredentials);
    },
  );
  return written.catch((error: unknown) => {
    const [missing] = isRollback ? context.store.view((read) => missingObjects(read, asked)) : [];
    if (!missing || !(error instanceof StatusError)) throw error;
    const text =
      `cannot roll back service ${name}; its previous version needs the ${missing}, which was removed; ` +
      "update the service instead";
    throw new StatusError(error.code, text);
  });
}

/** Returns what a rollback to the previous specification restores. @throws StatusError (FAILED_PRECONDITION) */
export function plainRollback(
  read: StoreReader,
  stored: Service,
  choices: RollbackChoices | undefined,
): ManualRollback {
  if (!stored.previousSpec) throw failedPrecondition(`service ${serviceName(stored)} does not have a previous spec`);
  if (isLeavingFailure(read, stored)) return { spec: stored.spec!, notes: [] };
  const result = rollbackByHand(read, basisOf(stored), stored.previousSpec, choices);
  // The rollback gets the earlier version's number, so it would leave that version's tasks as they are.
  const isEarlier = (task: Task): boolean =>
    task.desiredState <= TaskState.RUNNING && task.specVersion?.index === stored.previousSpecVersion?.index;
  if (
    !isSameTask(result.spec.task, stored.previousSpec.task) &&
    read.find("task", "service", stored.id).some(isEarlier)
  )
    throw openingRefusal(stored.previousSpec, "what the networks or security options of its unfinished update close");
  return result;
}

/** Finds the specification that a service has had under a version. */
function earlierSpec(
  { store, features }: ControlContext,
  service: Service,
  { index }: Version,
): ServiceSpec | undefined {
  const kept = store.view((read) => features.all.flatMap((feature) => feature.keptVersions?.(read, service) ?? []));
  return [service, previousVersion(service), ...kept].find(({ specVersion }) => specVersion?.index === index)?.spec;
}

/** Returns the specification of a request without what managers add to it. @throws StatusError (INVALID_ARGUMENT) */
export function writtenSpec({ spec }: { readonly spec: ServiceSpec | undefined }): ServiceSpec {
  return asWritten(givenSpec("service", spec));
}

/** Removes a service at once; its tasks are removed afterwards. */
async function removeService(
  { store, features, cause }: ControlContext,
  { serviceId }: RemoveServiceRequest,
): Promise<RemoveServiceResponse> {
  await store.update((tx) => removeWithRecords(tx, serviceId, features), cause);
  return {};
}

/** @returns the removed service @throws StatusError */
export function removeWithRecords(tx: Transaction, serviceId: string, features: ControlHooks): Service {
  const service = findService(tx, serviceId);
  for (const feature of features.all) feature.removeService?.(tx, service);
  tx.remove("service", serviceId);
  return service;
}

function listServiceStatuses(
  { store }: ControlContext,
  { services }: ListServiceStatusesRequest,
): ListServiceStatusesResponse {
  return store.view((read) => ({ statuses: services.map((id) => serviceStatus(id, read)) }));
}

function withDefaults(spec: ServiceSpec): ServiceSpec {
  return {
    ...spec,
    task: spec.task && { ...spec.task, restart: restartPolicyOf(spec), runtime: runtimeOf(spec.task) },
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
