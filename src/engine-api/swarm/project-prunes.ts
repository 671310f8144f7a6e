/**
 * Keeps `docker stack deploy --prune` from removing the services of a project of `tsctl up`. docker removes them before
 * it writes the others, which the managers then refuse. Without its last service, the project would also lose its
 * releases.
 *
 * The API has only the removal of one service. A prune is the one command of docker that sends it right after listing
 * the services of the stack: `docker stack rm` lists the stack's secrets in between, and `docker service rm` lists
 * nothing.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { STACK_LABEL, stackOf } from "../../model/labels/stack-labels.js";
import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import { type ApiCall, ApiError } from "../route.js";
import { isDockerCli } from "./client-look-ups.js";
import type { Filters } from "./filters.js";
import { hasListedSecrets } from "./held-services.js";

/** The stack whose services a run of docker has listed last, by its connection. */
const listedStacks = new WeakMap<object, string | undefined>();

/** Notes a list of services for {@link refuseProjectPrune}. */
export function noteServiceList(call: ApiCall, filters: Filters): void {
  if (call.connection && isDockerCli(call)) listedStacks.set(call.connection, filters.labels()[STACK_LABEL]);
}

/** @throws ApiError if the removal is part of a prune, and the service belongs to a project */
export function refuseProjectPrune(call: ApiCall, service: Service): void {
  const stack = call.connection && listedStacks.get(call.connection);
  if (!stack || stack !== stackOf(service) || hasListedSecrets(call, stack)) return;
  const conflict = meaningConflict(stack, false, [service]);
  if (conflict) throw new ApiError(400, conflict);
}
