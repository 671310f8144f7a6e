/** Keeps values from read-only and limited certificates: it hides them in every answer, and puts them back into the specifications that such a client returns. */
import type { Metadata, MethodDefinition, Server } from "@grpc/grpc-js";
import {
  ControlService as Control,
  type ListServicesResponse,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { BackupsService } from "../../api/generated/tswarm/v1/backups.js";
import { type DeploymentPlan, DeploymentsService } from "../../api/generated/tswarm/v1/deployments.js";
import { PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { ServiceImagesService, type ServiceWrite } from "../../api/generated/tswarm/v1/service_images.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { attempt } from "../../async/attempt.js";
import { BACKUPS, viewerBackupRun } from "../../diagnosis/sources/backups.js";
import { DEPLOYMENTS } from "../../diagnosis/sources/deployments.js";
import { HIDDEN_ANSWERS, type HiddenAnswer, hiddenAnswer } from "../../model/secrets/hidden-answers.js";
import { previousReleaseSpec, withStoredValues } from "../../model/secrets/stored-values.js";
import { labelFilterRefusal } from "../../model/secrets/viewer-forms.js";
import { failureStatus, permissionDenied } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";

type Host = Pick<Server, "addService">;
type Answer = (error: object | null, response?: unknown, trailer?: unknown) => void;
type Handler = (call: Call, answer?: Answer) => void;
type FindService = (id: string) => Service | undefined;
type Restore = (request: Buffer, find: FindService) => Buffer;

interface Call {
  readonly metadata: Metadata;
  request?: Buffer;
  write?(response: unknown, ...more: unknown[]): boolean;
}

const ANSWERS: ReadonlyMap<string, HiddenAnswer> = new Map([
  ...HIDDEN_ANSWERS,
  hiddenAnswer(DeploymentsService.list, DEPLOYMENTS.forViewer),
  hiddenAnswer(BackupsService.getBackups, (overview) => ({
    ...BACKUPS.forViewer(overview),
    targets: overview.targets,
  })),
  hiddenAnswer(BackupsService.getBackupRun, (status) => ({ ...status, run: viewerBackupRun(status.run) })),
]);

const REQUESTS: ReadonlyMap<string, Restore> = new Map([
  restored(Control.updateService, withValues),
  restored(PlannerService.planUpdate, withValues),
  restored(VolumePinsService.checkService, withValues),
  restored(ServiceImagesService.update, writeWithValues),
  restored(ServiceImagesService.preview, ({ writes }, find) => ({
    writes: writes.map((write) => writeWithValues(write, find)),
  })),
  restored(PlannerService.checkChanges, withServices),
  restored(PlannerService.checkAddresses, withServices),
  restored(DeploymentsService.submit, (request, find) => ({
    ...request,
    plan: request.plan && planWithValues(request.plan, find),
  })),
]);

/** Returns the labels by which a list is filtered, for the objects that have hidden ones. */
const LABEL_FILTERS: ReadonlyMap<string, (request: Buffer) => Readonly<Record<string, string>> | undefined> = new Map(
  [Control.listServices, Control.listTasks].map((method) => [
    method.path,
    (request: Buffer) => method.requestDeserialize(request).filters?.labels,
  ]),
);

/** @param server gets services whose requests arrive as bytes, and whose responses are bytes when they come from the leader */
export function hidingHost(server: Host, store: () => Store | undefined): Host {
  const find: FindService = (id) => store()?.view((read) => read.get("service", id));
  const hiding = (path: string, handler: Handler): Handler => {
    const [restore, rule, labelsOf] = [REQUESTS.get(path), ANSWERS.get(path), LABEL_FILTERS.get(path)];
    return (call, answer) => {
      const refusal = labelsOf && labelFilterRefusal(Object.entries(attempt(() => labelsOf(call.request!)) ?? {}));
      if (refusal) return answer!(failureStatus(permissionDenied(refusal)));
      // The handler refuses a request that cannot be decoded.
      if (restore) call.request = attempt(() => restore(call.request!, find)) ?? call.request;
      if (!rule) return handler(call, answer);
      const hide = (response: unknown): unknown => forRelease(call, path, rule.hide(response));
      const write = call.write?.bind(call);
      if (write) call.write = (response, ...more) => write(hide(response), ...more);
      handler(call, answer && ((error, response, trailer) => answer(error, response && hide(response), trailer)));
    };
  };
  return {
    addService(definition, implementation) {
      const handlers = Object.entries(definition).map(([name, { path }]) => [
        name,
        hiding(path, implementation[name] as unknown as Handler),
      ]);
      server.addService(definition, Object.fromEntries(handlers));
    },
  };
}

/** COMPAT(0.7.0): its `up --images-only` would report each hidden value as a change of the files. */
function forRelease({ metadata }: Call, path: string, response: unknown): unknown {
  if (path !== Control.listServices.path || metadata.get("user-agent")[0] !== "tsctl") return response;
  const { services } = response as ListServicesResponse;
  return { services: services.map((one) => ({ ...one, spec: one.spec && previousReleaseSpec(one.spec) })) };
}

function restored<Request>(
  method: Pick<MethodDefinition<Request, unknown>, "path" | "requestSerialize" | "requestDeserialize">,
  restore: (request: Request, find: FindService) => NoInfer<Request>,
): readonly [path: string, Restore] {
  return [method.path, (bytes, find) => method.requestSerialize(restore(method.requestDeserialize(bytes), find))];
}

function withValues<Request extends { readonly serviceId: string; readonly spec: ServiceSpec | undefined }>(
  request: Request,
  find: FindService,
): Request {
  return { ...request, spec: request.spec && withStoredValues(request.spec, find(request.serviceId)?.spec) };
}

/** A return to the previous version means its values too, so it is refused if they differ from the present ones. */
function writeWithValues(write: ServiceWrite, find: FindService): ServiceWrite {
  const { spec, previousSpec, previousSpecVersion } = find(write.serviceId) ?? {};
  const isReturn = write.restoredSpecVersion && write.restoredSpecVersion.index === previousSpecVersion?.index;
  return { ...write, spec: write.spec && withStoredValues(write.spec, isReturn ? previousSpec : spec) };
}

function withServices<Request extends { readonly services: readonly Service[] }>(
  request: Request,
  find: FindService,
): Request {
  return { ...request, services: request.services.map((one) => serviceWithValues(one, find)) };
}

function serviceWithValues(service: Service, find: FindService): Service {
  const { id, spec, previousSpec } = service;
  return {
    ...service,
    spec: spec && withStoredValues(spec, find(id)?.spec),
    previousSpec: previousSpec && withStoredValues(previousSpec, find(id)?.previousSpec),
  };
}

function planWithValues(plan: DeploymentPlan, find: FindService): DeploymentPlan {
  return {
    ...plan,
    services: plan.services.map(({ before, spec, ...rest }) => ({
      ...rest,
      before: before && serviceWithValues(before, find),
      spec: spec && withStoredValues(spec, before && find(before.id)?.spec),
    })),
    removals: plan.removals.map((one) => serviceWithValues(one, find)),
    handovers: plan.handovers.map(({ predecessor, ...rest }) => ({
      ...rest,
      predecessor: predecessor && serviceWithValues(predecessor, find),
    })),
  };
}
