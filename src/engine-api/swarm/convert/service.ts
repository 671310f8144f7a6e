import type { ListServiceStatusesResponse_ServiceStatus as ServiceStatus } from "../../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type JobStatus,
  UpdateStatus_UpdateState as UpdateState,
  type UpdateStatus,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Timestamp } from "../../../api/generated/google/protobuf/timestamp.js";
import { endpointToJson } from "./endpoint.js";
import { metaToJson } from "./object-meta.js";
import { serviceSpec } from "./service-spec.js";
import { timeText } from "./values.js";

const UPDATE_STATES: Readonly<Record<UpdateState, string | undefined>> = {
  [UpdateState.UNKNOWN]: undefined,
  [UpdateState.UPDATING]: "updating",
  [UpdateState.PAUSED]: "paused",
  [UpdateState.COMPLETED]: "completed",
  [UpdateState.ROLLBACK_STARTED]: "rollback_started",
  [UpdateState.ROLLBACK_PAUSED]: "rollback_paused",
  [UpdateState.ROLLBACK_COMPLETED]: "rollback_completed",
};

export function serviceToJson(service: Service, version: number): object {
  const { spec, previousSpec, endpoint, updateStatus, jobStatus } = service;
  return {
    ...metaToJson(service),
    Spec: serviceSpec.encode(spec ?? ServiceSpec.fromPartial({}), version),
    ...(previousSpec ? { PreviousSpec: serviceSpec.encode(previousSpec, version) } : {}),
    Endpoint: endpointToJson(endpoint, version),
    ...(updateStatus ? { UpdateStatus: updateToJson(updateStatus) } : {}),
    ...(jobStatus ? { JobStatus: jobToJson(jobStatus) } : {}),
  };
}

/** Converts a service's task counts, which clients request with `status=true`. */
export function statusToJson({ runningTasks, desiredTasks, completedTasks }: ServiceStatus): object {
  return { RunningTasks: runningTasks, DesiredTasks: desiredTasks, CompletedTasks: completedTasks };
}

function updateToJson({ state, startedAt, completedAt, message }: UpdateStatus): object {
  const time = (given: Timestamp | undefined) => (given && given.seconds !== 0 ? timeText(given) : undefined);
  return {
    State: UPDATE_STATES[state],
    StartedAt: time(startedAt),
    CompletedAt: time(completedAt),
    Message: message || undefined,
  };
}

function jobToJson({ jobIteration, lastExecution }: JobStatus): object {
  return { JobIteration: { Index: jobIteration?.index || undefined }, LastExecution: timeText(lastExecution) };
}
