/** Finds what users should know about HTTP routes, protections, ports and shared volumes before a service is created or changed. */

import { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { CheckChangesRequest, CheckChangesResponse, PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { Writer } from "../../api/generated/tswarm/v1/service_images.js";
import { HTTP_HOST_LABEL, hasSameHttpLabels } from "../../model/ingress/http-routes.js";
import { openedRoute } from "../../model/ingress/route-opening.js";
import { changedList } from "../../model/network/allow-list-labels.js";
import { newlyListedPorts } from "../../model/network/listed-ports.js";
import { serversOfNames } from "../../model/network/name-warnings.js";
import { OWN_LEVEL } from "../../model/nodes/levels.js";
import { newNativePorts } from "../../model/ports/native-ports.js";
import { mayLoseProtection } from "../../model/updates/protections.js";
import { newlyPublished, newlyWritten } from "../../model/volumes/standalone-containers.js";
import { type Connection, RpcError } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { Status } from "../rpc-status.js";
import type { ServiceChange } from "../volumes/check-service.js";

/**
 * Returns the warnings about a change; none when it is going to be refused. The leader is asked only about routes,
 * protections, lists, new ports and new volumes.
 * @throws RpcError, also when the leader would ignore new routes
 */
export async function routeWarnings(connection: Connection, change: ServiceChange): Promise<readonly string[]> {
  if (
    !hasHost(change.spec) &&
    !hasHost(change.current?.spec) &&
    !mayLoseProtection(change.current?.spec, change.spec) &&
    !(change.current && changedList(change.current.spec, change.spec)) &&
    newlyListedPorts(change.current?.spec, change.spec).length === 0 &&
    serversOfNames(change.spec).length === 0 &&
    [newNativePorts, newlyPublished, newlyWritten].every(
      (added) => added(change.spec, change.current?.spec).length === 0,
    )
  )
    return [];
  const answer = await tryChange(connection, change);
  return answer.refusals.length > 0 ? [] : warningsIn(answer, [change]);
}

/** Returns the leader's warnings. Where it has not compared who is admitted, because it is older or may not be asked, the labels tell what they can. */
export function warningsIn(
  { routes }: CheckChangesResponse,
  changes: readonly Pick<ServiceChange, "current" | "spec">[],
): readonly string[] {
  const ofLabels = (routes?.namesOpenings ? [] : changes).flatMap(({ current, spec }) => {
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
  return (await unlessFailed(tryChanges(connection, request, false)))?.routes?.warnings ?? [];
}

/** Has the leader try the change of one service, as {@link tryChanges} does. */
export function tryChange(connection: Connection, change: ServiceChange): Promise<CheckChangesResponse> {
  const { current, spec, isRollback = false } = change;
  // No object's id has a space in it.
  const services = [{ ...Service.fromPartial({ id: current?.id ?? "new service" }), spec }];
  const request = { ...CheckChangesRequest.fromPartial({ isRollback }), services };
  return tryChanges(connection, request, !isRollback && asksForRoutes(spec, current?.spec));
}

/** Returns whether a specification has routes that differ from the stored ones. */
export function asksForRoutes(spec: ServiceSpec | undefined, stored: ServiceSpec | undefined): boolean {
  return hasHost(spec) && !hasSameHttpLabels(spec?.annotations?.labels, stored?.annotations?.labels);
}

/**
 * Has the leader try changes. A leader of an older version cannot, and a client that may only read may not ask; the answer is then empty.
 * @param needsRoutes whether the changes ask for routes
 * @throws RpcError, also when the leader would ignore those routes
 */
export async function tryChanges(
  connection: Connection,
  request: CheckChangesRequest,
  needsRoutes: boolean,
): Promise<CheckChangesResponse> {
  let answer = CheckChangesResponse.fromPartial({});
  try {
    answer = await connection.call(PlannerService.checkChanges, {
      ...request,
      writer: Writer.OWN_CLIENT,
      clientLevel: OWN_LEVEL,
    });
  } catch (error) {
    const code = error instanceof RpcError ? error.code : undefined;
    if (code === Status.PERMISSION_DENIED) return answer;
    if (code !== Status.UNIMPLEMENTED) throw error;
  }
  if (answer.routes || !needsRoutes) return answer;
  const text = `the label ${HTTP_HOST_LABEL} needs this release of tswarm on all managers; upgrade the managers first`;
  throw new RpcError(text, Status.FAILED_PRECONDITION);
}

function hasHost(spec: ServiceSpec | undefined): boolean {
  return spec?.annotations?.labels[HTTP_HOST_LABEL] !== undefined;
}
