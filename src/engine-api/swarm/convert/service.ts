import type { ListServiceStatusesResponse_ServiceStatus as ServiceStatus } from "../../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec, type TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type JobStatus,
  Placement,
  ResourceRequirements,
  type UpdateConfig,
  UpdateStatus_UpdateState as UpdateState,
  type UpdateStatus,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Timestamp } from "../../../api/generated/google/protobuf/timestamp.js";
import { DEFAULT_RESTART, DEFAULT_UPDATE } from "../../../model/policy-defaults.js";
import { containerOf } from "../../../model/workload.js";
import { endpointToJson } from "./endpoint.js";
import { metaToJson } from "./object-meta.js";
import { serviceSpec } from "./service-spec.js";
import { timeText } from "./values.js";

export function serviceToJson(service: Service, version: number): object {
  const { spec, previousSpec, endpoint, updateStatus, jobStatus } = service;
  return {
    ...metaToJson(service),
    Spec: specToJson(spec ?? ServiceSpec.fromPartial({}), version),
    ...(previousSpec ? { PreviousSpec: specToJson(previousSpec, version) } : {}),
    Endpoint: endpointToJson(endpoint, version),
    ...(updateStatus ? { UpdateStatus: updateToJson(updateStatus) } : {}),
    ...(jobStatus ? { JobStatus: jobToJson(jobStatus) } : {}),
  };
}

/** The first version without `Networks` beside the task template. */
const WITHOUT_SERVICE_NETWORKS = 52;

/** Shows networks in the task template, where every client looks for them, also if they were written to the deprecated field of the service. */
function specToJson(spec: ServiceSpec, version: number): unknown {
  const networks = version < WITHOUT_SERVICE_NETWORKS ? spec.networks : [];
  return serviceSpec.encode({ ...spec, task: taskOf(spec), networks }, version);
}

/** Returns the task template with the networks that apply. */
export function taskOf({ task, networks }: ServiceSpec): TaskSpec | undefined {
  return task?.networks.length === 0 && networks.length > 0 ? { ...task, networks } : task;
}

/** Fills in the defaults that Docker's daemon shows beyond those of the managers. Templates of `inspect --format` fail on a missing object. */
export function withDockersDefaults(spec: ServiceSpec): ServiceSpec {
  const { task, update, rollback } = spec;
  const container = containerOf(task);
  const monitored = (config?: UpdateConfig) =>
    config && { ...config, monitor: config.monitor ?? DEFAULT_UPDATE.monitor };
  const dnsConfig = container?.dnsConfig ?? { nameservers: [], search: [], options: [] };
  return {
    ...spec,
    update: monitored(update),
    rollback: monitored(rollback),
    task: task && {
      ...task,
      runtime: container ? { $case: "container", value: { ...container, dnsConfig } } : task.runtime,
      resources: task.resources ?? ResourceRequirements.fromPartial({}),
      restart: task.restart && { ...task.restart, delay: task.restart.delay ?? DEFAULT_RESTART.delay },
      placement: task.placement ?? Placement.fromPartial({}),
    },
  };
}

/** Converts a service's task counts, which clients request with `status=true`. */
export function statusToJson({ runningTasks, desiredTasks, completedTasks }: ServiceStatus): object {
  return { RunningTasks: runningTasks, DesiredTasks: desiredTasks, CompletedTasks: completedTasks };
}

function updateToJson({ state, startedAt, completedAt, message }: UpdateStatus): object {
  const time = (given: Timestamp | undefined) => (given && given.seconds !== 0 ? timeText(given) : undefined);
  return {
    State: state === UpdateState.UNKNOWN ? undefined : UpdateState[state]?.toLowerCase(),
    StartedAt: time(startedAt),
    CompletedAt: time(completedAt),
    Message: message || undefined,
  };
}

function jobToJson({ jobIteration, lastExecution }: JobStatus): object {
  return { JobIteration: { Index: jobIteration?.index || undefined }, LastExecution: timeText(lastExecution) };
}
