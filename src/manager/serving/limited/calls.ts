/** The calls that a limited certificate may make: those of a push, of an update of images, and of waiting for that update. */
import type { MethodDefinition } from "@grpc/grpc-js";
import {
  ControlService as Control,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../../api/generated/docker/swarmkit/v1/control.js";
import { LogsService } from "../../../api/generated/docker/swarmkit/v1/logbroker.js";
import { ClusterImagesService as Images } from "../../../api/generated/tswarm/v1/cluster_images.js";
import { FailureLogsService } from "../../../api/generated/tswarm/v1/failure_logs.js";
import { HistoryService } from "../../../api/generated/tswarm/v1/history.js";
import { IngressService } from "../../../api/generated/tswarm/v1/ingress.js";
import { type CheckChangesRequest, PlannerService } from "../../../api/generated/tswarm/v1/planner.js";
import { ReleasesService as Releases } from "../../../api/generated/tswarm/v1/releases.js";
import { SchedulesService } from "../../../api/generated/tswarm/v1/schedules.js";
import { ServiceImagesService } from "../../../api/generated/tswarm/v1/service_images.js";
import { VolumePinsService } from "../../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../../api/generated/tswarm/v1/volumes.js";
import { failedPrecondition, StatusError } from "../../../rpc/status-error.js";
import { withoutTokens } from "../reader-services.js";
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
function checked<Request>(method: Method<Request, unknown>, check: (request: Request, scope: Scope) => void): Entry {
  const rule: CallRule["checked"] = (bytes, scope) => {
    const request = method.requestDeserialize(bytes);
    check(request, scope);
    return method.requestSerialize(request);
  };
  return [method.path, { checked: rule }];
}

function shown<Request, Response>(
  method: Method<Request, Response>,
  show: (response: Response, scope: Scope) => Response,
): Entry {
  const decoded = (response: unknown) =>
    Buffer.isBuffer(response) ? method.responseDeserialize(response) : (response as Response);
  return [method.path, { shown: (response, scope) => show(decoded(response), scope) }];
}

/** These show names and states of the whole cluster, but no environment, config or log. */
const OPEN = [
  ...[Control.getNode, Control.listNodes, Control.getNetwork, Control.listNetworks],
  ...[Control.listServiceStatuses, Control.getExtension, IngressService.getIngress],
  ...[SchedulesService.listSchedules, SchedulesService.listRuns],
  ...[VolumePinsService.listPins, VolumePinsService.checkService, VolumeAccessService.list],
  ...[Images.list, Images.upload],
];

export const LIMITED_CALLS: ReadonlyMap<string, CallRule> = new Map([
  ...OPEN.map(({ path }): Entry => [path, {}]),
  shown(Control.listClusters, ({ clusters }) => ({ clusters: clusters.map(withoutTokens) })),
  shown(Control.listServices, ({ services }, scope) => ({ services: services.filter(({ id }) => scope.shows(id)) })),
  shown(Control.listTasks, ({ tasks }, scope) => ({ tasks: tasks.filter(({ serviceId }) => scope.shows(serviceId)) })),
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
  checked(Releases.begin, ({ stack }, scope) => scope.checkStack(stack)),
  checked(Releases.finish, ({ stack }, scope) => scope.checkStack(stack)),
  checked(Releases.list, ({ stack }, scope) => scope.checkStack(stack)),
  checked(LogsService.subscribeLogs, ({ selector }, scope) => {
    const { serviceIds = [], taskIds = [], nodeIds = [] } = selector ?? {};
    const ids = [...serviceIds, ...taskIds.map((id) => scope.read.get("task", id)?.serviceId)];
    if (ids.length === 0 || nodeIds.length > 0) throw scope.refusal();
    for (const id of ids) scope.checkShown(id);
  }),
  checked(FailureLogsService.get, ({ serviceId }, scope) => scope.checkShown(serviceId)),
  checked(PlannerService.compareSecret, ({ secretId }, scope) => {
    const secret = scope.read.get("secret", secretId);
    if (!secret || !scope.showsPayload(secret)) throw scope.refusal();
  }),
  checked(PlannerService.checkChanges, checkDeployment),
  checked(ServiceImagesService.preview, ({ writes }, scope) => {
    for (const { serviceId } of writes) scope.checkShown(serviceId);
  }),
  checked(ServiceImagesService.update, ({ serviceId, spec, serviceVersion }, scope) =>
    scope.checkChange(serviceId, spec, serviceVersion),
  ),
  checked(Control.updateService, ({ serviceId, spec, serviceVersion, rollback }, scope) => {
    const wanted = rollback === Rollback.PREVIOUS ? scope.read.get("service", serviceId)?.previousSpec : spec;
    scope.checkChange(serviceId, wanted, serviceVersion);
  }),
  ...[Images.prepare, Images.commit].map((method) => checked(method, ({ name }, scope) => scope.checkImageName(name))),
]);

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
    throw error instanceof StatusError ? failedPrecondition(`nothing was changed: ${error.message}`) : error;
  }
}
