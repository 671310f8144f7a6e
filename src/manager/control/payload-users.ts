/** This module finds the services because of which a secret or a config cannot be removed. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { invalidArgument } from "../../api/status-error.js";
import type { StoreReader } from "../../store/reader.js";
import { needsOfSpec } from "../task-references.js";

/** In these states an update is in progress, or may roll back by itself, so both specifications count. */
const UPDATE_IN_PROGRESS: readonly UpdateState[] = [UpdateState.UPDATING, UpdateState.ROLLBACK_STARTED];

/**
 * Refuses the removal of a secret or config that a service uses.
 * @throws StatusError (INVALID_ARGUMENT) in SwarmKit's words
 */
export function refuseWhileUsed(kind: "secret" | "config", id: string, name: string, read: StoreReader): void {
  const users = read
    .all("service")
    .filter((service) => uses(service, kind, id))
    .map(({ spec }) => spec?.annotations?.name ?? "");
  if (users.length === 0) return;
  const services = users.length > 1 ? "services" : "service";
  throw invalidArgument(`${kind} '${name}' is in use by the following ${services}: ${users.sort().join(", ")}`);
}

function uses({ spec, previousSpec, updateStatus }: Service, kind: "secret" | "config", id: string): boolean {
  const specs = updateStatus && UPDATE_IN_PROGRESS.includes(updateStatus.state) ? [spec, previousSpec] : [spec];
  return specs.some((one) => one?.task && needsOfSpec(one.task).some((need) => need.kind === kind && need.id === id));
}
