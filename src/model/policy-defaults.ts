/** The words for policies, and the policies and times that apply when a specification has none. The values are SwarmKit's (api/defaults/service.go). */
import {
  UpdateConfig_FailureAction as FailureAction,
  RestartPolicy_RestartCondition as RestartCondition,
  type RestartPolicy,
  type UpdateConfig,
  UpdateConfig_UpdateOrder as UpdateOrder,
} from "../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../api/generated/google/protobuf/duration.js";

export const RESTART_CONDITIONS = {
  none: RestartCondition.NONE,
  "on-failure": RestartCondition.ON_FAILURE,
  any: RestartCondition.ANY,
} as const;
export const UPDATE_ORDERS = { "stop-first": UpdateOrder.STOP_FIRST, "start-first": UpdateOrder.START_FIRST } as const;
export const ROLLBACK_ACTIONS = { pause: FailureAction.PAUSE, continue: FailureAction.CONTINUE } as const;
export const UPDATE_ACTIONS = { ...ROLLBACK_ACTIONS, rollback: FailureAction.ROLLBACK } as const;

export const DEFAULT_RESTART: RestartPolicy = {
  condition: RestartCondition.ANY,
  delay: { seconds: 5, nanos: 0 },
  maxAttempts: 0,
  window: undefined,
};

export const DEFAULT_UPDATE: UpdateConfig = {
  parallelism: 1,
  delay: undefined,
  failureAction: FailureAction.PAUSE,
  monitor: { seconds: 5, nanos: 0 },
  maxFailureRatio: 0,
  order: UpdateOrder.STOP_FIRST,
};

/** The time that a container has to stop before it is killed. */
export const DEFAULT_STOP_GRACE: Duration = { seconds: 10, nanos: 0 };
