/** Keeps docker from reporting success for what has no effect on services that are held since a recovery. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { HeldService } from "../../api/generated/tswarm/v1/recovery.js";
import { WhenHeld } from "../../api/generated/tswarm/v1/service_images.js";
import { heldRemovalText, holdText } from "../../model/held-services.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import type { Connection } from "../../operations/connection.js";
import type { ImageOptions } from "../../operations/image/service-writes.js";
import { serviceName } from "../../operations/objects.js";
import { heldServices } from "../../operations/recovery.js";
import { type ApiCall, ApiError } from "../route.js";
import { isDockerCli } from "./client-look-ups.js";
import type { Filters } from "./filters.js";

/** The stack whose secrets a run of docker has listed last, by its connection. */
const listedStacks = new WeakMap<object, string | undefined>();

/**
 * Returns the option with which the leader refuses an update that leaves a hold in place.
 * @throws ApiError for the rollback of a held service, which never ends its hold
 */
export async function holdOptions(
  connection: Connection,
  service: Service,
  isRollback: boolean,
): Promise<ImageOptions> {
  const [held] = await heldServices(connection, ({ name }) => name === serviceName(service));
  if (held && isRollback) throw refusal(held, "the rollback was refused");
  return held ? { whenHeld: WhenHeld.REFUSE } : {};
}

/** Notes a list of secrets for {@link refuseStackRemoval}. */
export function noteSecretList(call: ApiCall, filters: Filters): void {
  if (call.connection && isDockerCli(call)) listedStacks.set(call.connection, filters.labels()[STACK_LABEL]);
}

/** Whether this run of docker has listed the secrets of the stack, as `docker stack rm` does. */
export function hasListedSecrets({ connection }: ApiCall, stack: string): boolean {
  return connection !== undefined && listedStacks.get(connection) === stack;
}

/**
 * Refuses the list of configs with which `docker stack rm` ends its preparation. The API has no call that removes a
 * stack, and docker would miss the services that only the nodes have. No other command of docker lists the secrets of a
 * stack and then its configs.
 * @throws ApiError if a service of the stack is held
 */
export async function refuseStackRemoval(connection: Connection, call: ApiCall, filters: Filters): Promise<void> {
  const stack = call.connection && listedStacks.get(call.connection);
  if (!stack || stack !== filters.labels()[STACK_LABEL]) return;
  const [held] = await heldServices(connection, (one) => one.stack === stack);
  if (held) throw new ApiError(400, heldRemovalText(held));
}

function refusal(held: HeldService, outcome: string): ApiError {
  return new ApiError(400, holdText(held, outcome));
}
