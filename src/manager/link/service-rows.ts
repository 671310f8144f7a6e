/** Service rows describe a service to the nodes: one row per network, even while the service has no task. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceRow } from "../../api/generated/tswarm/v1/link.js";
import type { CheckRequest } from "../../api/generated/tswarm/v1/route_checks.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { serviceRow } from "../../model/network/service-row.js";
import { taskNetworkIds } from "../allocator/wanted-endpoint.js";

/** Returns rows of the networks on which the service has been allocated what it needs; more follow when the allocator is done. */
export function serviceRows(
  service: Service,
  ingressId: string | undefined,
  requests?: readonly CheckRequest[],
  isBetweenTasks = false,
): readonly ServiceRow[] {
  const ofRoutes = ingressId !== undefined && serviceRouting(service.spec)?.target ? [ingressId] : [];
  const networkIds = new Set([...ofRoutes, ...taskNetworkIds(service, ingressId)]);
  const forProxies = { ...(requests && { checks: { requests } }), ...(isBetweenTasks && { isBetweenTasks }) };
  return [...networkIds]
    .flatMap((id) => serviceRow(service, id, id === ingressId) ?? [])
    .map((row) => (row.networkId === ingressId ? { ...row, ...forProxies } : row));
}
