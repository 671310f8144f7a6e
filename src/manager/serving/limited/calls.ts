/** The calls that a limited certificate may make: those of a push, of an update of images, and of waiting for that update. */

import type { MethodDefinition } from "@grpc/grpc-js";
import {
  ControlService as Control,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../../api/generated/docker/swarmkit/v1/control.js";
import { LogsService } from "../../../api/generated/docker/swarmkit/v1/logbroker.js";
import { AddressCheckService } from "../../../api/generated/tswarm/v1/address_check.js";
import { ClusterImagesService as Images } from "../../../api/generated/tswarm/v1/cluster_images.js";
import { DeploymentsService } from "../../../api/generated/tswarm/v1/deployments.js";
import { FailureLogsService } from "../../../api/generated/tswarm/v1/failure_logs.js";
import { HistoryService } from "../../../api/generated/tswarm/v1/history.js";
import { IngressService } from "../../../api/generated/tswarm/v1/ingress.js";
import { LevelsService } from "../../../api/generated/tswarm/v1/levels.js";
import { InspectorService } from "../../../api/generated/tswarm/v1/link.js";
import { type CheckChangesRequest, PlannerService } from "../../../api/generated/tswarm/v1/planner.js";
import { ProjectVariablesService } from "../../../api/generated/tswarm/v1/project_variables.js";
import { RecoveriesService, Recovery } from "../../../api/generated/tswarm/v1/recovery.js";
import { ReleasesService as Releases } from "../../../api/generated/tswarm/v1/releases.js";
import { SchedulesService } from "../../../api/generated/tswarm/v1/schedules.js";
import { ServiceImagesService, WhenHeld } from "../../../api/generated/tswarm/v1/service_images.js";
import { TaskTrafficService } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { type CheckServiceRequest, VolumePinsService } from "../../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../../api/generated/tswarm/v1/volumes.js";
import { otherChanges } from "../../../model/images/image-change.js";
import { routeUrls } from "../../../model/ingress/route-urls.js";
import { viewerSchedule } from "../../../model/secrets/viewer-forms.js";
import { failedPrecondition, StatusError } from "../../../rpc/status-error.js";
import type { Scope } from "./scope.js";

/** A rule without either function allows the call as it is. Both throw a StatusError. */
export interface CallRule {
  /** Returns the request to pass on. */
  readonly checked?: (request: Buffer, scope: Scope) => Buffer;
  /** Returns what the caller may see of a response, which is in bytes if it comes from the leader. */
  readonly shown?: (response: unknown, scope: Scope) => unknown;
}

type Method<Request, Response> = Pick<
  MethodDefinition<Request, Response>,
  "path" | "requestSerialize" | "requestDeserialize" | "responseDeserialize"
>;
type Entry = readonly [path: string, rule: CallRule];

/** The request is encoded again, so that a newer leader gets no field that this manager has not seen. */
function replaced<Request>(
  method: Method<Request, unknown>,
  replace: (request: Request, scope: Scope) => NoInfer<Request>,
): Entry {
  return [
    method.path,
    { checked: (bytes, scope) => method.requestSerialize(replace(method.requestDeserialize(bytes), scope)) },
  ];
}

function checked<Request>(method: Method<Request, unknown>, check: (request: Request, scope: Scope) => void): Entry {
  return replaced(method, (request, scope) => {
    check(request, scope);
    return request;
  });
}

function shown<Request, Response>(
  method: Method<Request, Response>,
  show: (response: Response, scope: Scope) => Response,
): Entry {
  const decoded = (response: unknown) =>
    Buffer.isBuffer(response) ? method.responseDeserialize(response) : (response as Response);
  return [method.path, { shown: (response, scope) => show(decoded(response), scope) }];
}

/** These concern no particular service. As in every answer, `hidingHost` hides the values. */
const OPEN = [
  Control.getNode,
  Control.listNodes,
  Control.getNetwork,
  Control.listNetworks,
  Control.listServiceStatuses,
  Control.getExtension,
  Control.listClusters,
  IngressService.getIngress,
  VolumePinsService.listPins,
  LevelsService.getLevel,
  // The level would rise after a day anyway.
  LevelsService.raiseLevel,
  Images.list,
  Images.upload,
];

export const LIMITED_CALLS: ReadonlyMap<string, CallRule> = new Map([
  ...OPEN.map(({ path }): Entry => [path, {}]),
  shown(RecoveriesService.getRecovery, ({ recovery }, scope) => ({
    recovery: recovery && Recovery.fromPartial({ services: recovery.services.filter(({ id }) => scope.shows(id)) }),
  })),
  // Only the leader may make a node look at the directories of its host.
  replaced(VolumeAccessService.list, (request) => ({ ...request, directories: undefined })),
  shown(SchedulesService.listSchedules, (response, scope) => ({
    ...response,
    schedules: response.schedules.map((one) => (scope.shows(one.serviceId) ? one : viewerSchedule(one))),
  })),
  checked(SchedulesService.listRuns, ({ serviceId }, scope) => scope.checkShown(serviceId)),
  replaced(VolumePinsService.checkService, withoutGuesses),
  shown(Control.listServices, ({ services }, scope) => ({ services: services.filter(({ id }) => scope.shows(id)) })),
  shown(Control.listTasks, ({ tasks }, scope) => ({
    tasks: tasks.filter(({ serviceId }) => scope.shows(serviceId)),
  })),
  shown(Control.listSecrets, ({ secrets }, scope) => ({ secrets: secrets.filter((one) => scope.showsPayload(one)) })),
  shown(Control.listConfigs, ({ configs }, scope) => ({ configs: configs.filter((one) => scope.showsPayload(one)) })),
  shown(Control.getService, (found, scope) => {
    scope.checkShown(found.service?.id);
    return found;
  }),
  shown(Control.getTask, (found, scope) => {
    scope.checkShown(found.task?.serviceId);
    return found;
  }),
  checked(HistoryService.listRevisions, ({ serviceId }, scope) => scope.checkShown(serviceId)),
  checked(ProjectVariablesService.listVariables, ({ project }, scope) => scope.checkStack(project)),
  // A certificate for some services has no claim to the variables of their project's other images.
  replaced(ProjectVariablesService.readVariables, (request, scope) => {
    scope.checkStack(request.project);
    return { ...request, onlyOfImages: true };
  }),
  // The leader applies these rules to each call that it makes for the deployment.
  checked(DeploymentsService.submit, ({ plan }, scope) => {
    scope.checkStack(plan?.stack ?? "");
    if (plan?.record?.isRequired) throw scope.refusal();
  }),
  checked(DeploymentsService.follow, ({ stack }, scope) => scope.checkStack(stack)),
  checked(DeploymentsService.listLostMigrations, ({ stack }, scope) => scope.checkStack(stack)),
  checked(Releases.begin, ({ stack }, scope) => scope.checkStack(stack)),
  checked(Releases.finish, ({ stack }, scope) => scope.checkStack(stack)),
  checked(Releases.list, ({ stack }, scope) => scope.checkStack(stack)),
  checked(LogsService.subscribeLogs, ({ selector }, scope) => {
    const { serviceIds = [], taskIds = [], nodeIds = [] } = selector ?? {};
    const ids = [...serviceIds, ...taskIds.map((id) => scope.read.get("task", id)?.serviceId)];
    if (ids.length === 0 || nodeIds.length > 0) throw scope.refusal();
    for (const id of ids) scope.checkShown(id);
  }),
  checked(InspectorService.listUnconfirmed, ({ serviceIds }, scope) => {
    for (const id of serviceIds) scope.checkShown(id);
  }),
  checked(FailureLogsService.get, ({ serviceId }, scope) => scope.checkShown(serviceId)),
  checked(TaskTrafficService.sample, ({ taskIds, refusals }, scope) => {
    const serviceIds = [...taskIds.map((id) => scope.read.get("task", id)?.serviceId), ...(refusals?.serviceIds ?? [])];
    if (serviceIds.length === 0) throw scope.refusal();
    for (const id of serviceIds) scope.checkShown(id);
  }),
  checked(AddressCheckService.tryRoute, ({ serviceId, url }, scope) => {
    scope.checkShown(serviceId);
    const urls = routeUrls(scope.read.get("service", serviceId)?.spec);
    if (!urls.some(({ checkUrl }) => checkUrl === url)) throw scope.refusal();
  }),
  checked(AddressCheckService.tryPort, ({ serviceId, port }, scope) => {
    scope.checkShown(serviceId);
    const ports = scope.read.get("service", serviceId)?.endpoint?.ports;
    if (!ports?.some(({ publishedPort }) => publishedPort === port)) throw scope.refusal();
  }),
  checked(AddressCheckService.checkTask, ({ taskId }, scope) => {
    scope.checkShown(scope.read.get("task", taskId)?.serviceId);
  }),
  checked(PlannerService.compareSecret, ({ secretId }, scope) => checkSecretShown(secretId, scope)),
  checked(PlannerService.compareArchive, ({ secretIds }, scope) => {
    for (const id of secretIds) checkSecretShown(id, scope);
  }),
  checked(PlannerService.checkChanges, checkDeployment),
  checked(PlannerService.checkAddresses, ({ services, removedServiceIds }, scope) => {
    for (const id of [...services.map((service) => service.id), ...removedServiceIds]) scope.checkShown(id);
  }),
  checked(ServiceImagesService.preview, ({ writes }, scope) => {
    for (const { serviceId } of writes) scope.checkShown(serviceId);
  }),
  replaced(ServiceImagesService.update, (write, scope) => {
    scope.checkChange(write.serviceId, write.spec, write.serviceVersion);
    // These certificates may roll back, but not to an older revision.
    const { specVersion, previousSpecVersion } = scope.read.get("service", write.serviceId)!;
    const isRecent = [specVersion, previousSpecVersion].some((one) => one?.index === write.restoredSpecVersion?.index);
    // A new image says nothing about the other settings of a held service, and a pipeline must learn of the hold.
    return { ...write, whenHeld: WhenHeld.REFUSE, ...(!isRecent && { restoredSpecVersion: undefined }) };
  }),
  checked(Control.updateService, ({ serviceId, spec, serviceVersion, rollback }, scope) => {
    const wanted = rollback === Rollback.PREVIOUS ? scope.read.get("service", serviceId)?.previousSpec : spec;
    scope.checkChange(serviceId, wanted, serviceVersion);
  }),
  ...[Images.prepare, Images.commit].map((method) => checked(method, ({ name }, scope) => scope.checkImageName(name))),
]);

function checkSecretShown(id: string, scope: Scope): void {
  const secret = scope.read.get("secret", id) ?? scope.read.get("config", id);
  if (!secret || !scope.showsPayload(secret)) throw scope.refusal();
}

/** The check says whether a mount has the options of an existing volume, which would confirm a guessed password. Such a change is refused later anyway. */
function withoutGuesses({ serviceId, spec }: CheckServiceRequest, scope: Scope): CheckServiceRequest {
  const stored = scope.shows(serviceId) ? scope.read.get("service", serviceId)?.spec : undefined;
  if (!stored) throw unchanged(scope.refusal(`service ${spec?.annotations?.name ?? serviceId} is not covered`));
  return { serviceId, spec: spec && otherChanges(stored, spec).length > 0 ? stored : spec };
}

/** Stops a deployment before its first change. Clients take PERMISSION_DENIED for a reader's refusal, and would go on without the dry run. */
function checkDeployment({ networks, secrets, configs, services, removed }: CheckChangesRequest, scope: Scope): void {
  try {
    for (const [kind, [first]] of [
      ["network", networks],
      ["secret", secrets],
      ["config", configs],
    ] as const) {
      if (first) throw scope.refusal(`the ${kind} ${first.spec?.annotations?.name} would be created`);
    }
    if (removed?.serviceIds.length) throw scope.refusal("a service would be removed");
    for (const { id, spec } of services) scope.checkChange(id, spec);
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    const isMoreThanImages = services.some(({ id, spec }) => {
      const stored = scope.shows(id) ? scope.read.get("service", id)?.spec : undefined;
      return stored && spec && otherChanges(stored, spec).length > 0;
    });
    const advice =
      '; to deploy the new images and nothing else, use "tsctl up" or "tsctl stack deploy" with --images-only';
    throw unchanged(error, isMoreThanImages ? advice : "");
  }
}

function unchanged({ message }: StatusError, advice = ""): StatusError {
  return failedPrecondition(`nothing was changed: ${message}${advice}`);
}
