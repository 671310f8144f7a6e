/** Finds what users should know about HTTP routes, protections, ports and shared volumes before a service is created or changed. */

import { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { CheckChangesRequest, CheckChangesResponse, PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { Writer } from "../../api/generated/tswarm/v1/service_images.js";
import { HTTP_HOST_LABEL } from "../../model/ingress/http-routes.js";
import { openedRoute } from "../../model/ingress/route-opening.js";
import { changedList } from "../../model/network/allow-list-labels.js";
import { newlyListedPorts } from "../../model/network/listed-ports.js";
import { serversOfNames } from "../../model/network/name-warnings.js";
import { newDatabasePorts } from "../../model/network/private-ports.js";
import { OWN_LEVEL } from "../../model/nodes/levels.js";
import { newNativePorts } from "../../model/ports/native-ports.js";
import { mayLoseProtection } from "../../model/updates/protections.js";
import { newlyPublished, newlyWritten } from "../../model/volumes/standalone-containers.js";
import { type Connection, unlessStatus } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { Status } from "../rpc-status.js";
import type { ServiceChange } from "../volumes/check-service.js";

/**
 * Returns the warnings about a change; none when it is going to be refused. The leader is asked only about routes,
 * protections, lists, new ports and new volumes.
 * @throws RpcError
 */
export async function routeWarnings(connection: Connection, change: ServiceChange): Promise<readonly string[]> {
  if (
    !hasHost(change.spec) &&
    !hasHost(change.current?.spec) &&
    !mayLoseProtection(change.current?.spec, change.spec) &&
    !(change.current && changedList(change.current.spec, change.spec)) &&
    newlyListedPorts(change.current?.spec, change.spec).length === 0 &&
    serversOfNames(change.spec).length === 0 &&
    [newNativePorts, newDatabasePorts, newlyPublished, newlyWritten].every(
      (added) => added(change.spec, change.current?.spec).length === 0,
    )
  )
    return [];
  const answer = await tryChange(connection, change);
  return answer.refusals.length > 0 ? [] : [...warningsIn(answer, [change]), ...(answer.notes?.lines ?? [])];
}

/** Returns the leader's warnings. Where it may not be asked, the labels tell what they can. */
export function warningsIn(
  { routes }: CheckChangesResponse,
  changes: readonly Pick<ServiceChange, "current" | "spec">[],
): readonly string[] {
  const ofLabels = (routes ? [] : changes).flatMap(({ current, spec }) => {
    const route = openedRoute(current?.spec?.annotations?.labels ?? {}, spec.annotations?.labels ?? {});
    return route
      ? `service ${spec.annotations?.name}: this change removes an access rule or a policy from route ${route}, so more clients may get access`
      : [];
  });
  return [...ofLabels, ...(routes?.warnings ?? [])];
}

/** Names the routes of other services that open when these are removed. A removal does not fail for that. */
export async function removalWarnings(
  connection: Connection,
  services: readonly Service[],
): Promise<readonly string[]> {
  if (!services.some(({ spec }) => hasHost(spec))) return [];
  const request = CheckChangesRequest.fromPartial({ removed: { serviceIds: services.map(({ id }) => id) } });
  return (await unlessFailed(tryChanges(connection, request)))?.routes?.warnings ?? [];
}

/** Has the leader try the change of one service, as {@link tryChanges} does. */
export function tryChange(connection: Connection, change: ServiceChange): Promise<CheckChangesResponse> {
  const { current, spec, isRollback = false } = change;
  // No object's id has a space in it.
  const services = [{ ...Service.fromPartial({ id: current?.id ?? "new service" }), spec }];
  const request = { ...CheckChangesRequest.fromPartial({ isRollback }), services };
  return tryChanges(connection, request);
}

/** Has the leader try changes. A client that may only read may not ask; the answer is then empty. @throws RpcError */
export async function tryChanges(connection: Connection, request: CheckChangesRequest): Promise<CheckChangesResponse> {
  const asked = { ...request, writer: Writer.OWN_CLIENT, clientLevel: OWN_LEVEL };
  const answer = await unlessStatus(Status.PERMISSION_DENIED, connection.call(PlannerService.checkChanges, asked));
  return answer ?? CheckChangesResponse.fromPartial({});
}

function hasHost(spec: ServiceSpec | undefined): boolean {
  return spec?.annotations?.labels[HTTP_HOST_LABEL] !== undefined;
}
