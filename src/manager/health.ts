import {
  type HealthCheckRequest,
  HealthService,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from "../api/generated/docker/swarmkit/v1/health.js";
import type { Log } from "../log/log.js";
import { partialService } from "../rpc/partial-service.js";
import { unary } from "../rpc/server-call.js";
import { notFound } from "../rpc/status-error.js";

export interface ManagerHealth {
  /** True while the manager does its work. */
  readonly isServing: boolean;
  /** True while the manager accepts messages of other managers, or will do so as soon as it is a member. */
  readonly isReachable: boolean;
}

/** Creates the handlers of the gRPC service. */
export function healthService(health: () => ManagerHealth, log: Log) {
  const check = unary(({ service }: HealthCheckRequest) => {
    const isHealthy = Object.hasOwn(CHECKS, service) ? CHECKS[service] : undefined;
    if (!isHealthy) throw notFound(`unknown service ${service}`);
    return { status: isHealthy(health()) ? ServingStatus.SERVING : ServingStatus.NOT_SERVING };
  }, log);
  return partialService(HealthService, { check }, log);
}

/** The names of services are SwarmKit's; "Raft" is what a leader checks on a manager that wants to join. */
const CHECKS: Readonly<Record<string, (health: ManagerHealth) => boolean>> = {
  "": ({ isServing }) => isServing,
  ControlAPI: ({ isServing }) => isServing,
  Raft: ({ isReachable }) => isReachable,
};
