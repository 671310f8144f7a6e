/** Finds the services whose routes lose requests that `retry` would repeat. The proxies leave out those of tasks that end. This module is pure. */

import { routeLabel } from "../../model/ingress/http-routes.js";
import { serviceName } from "../../operations/objects.js";
import type { ServiceCase } from "../facts.js";
import { updateService } from "../next-step.js";
import type { Problem } from "../problem.js";
import { serviceSubject } from "../wording.js";
import { proxyRecordsOf } from "./refusal-findings.js";
import { routesOf } from "./routes.js";

/** In an hour. Fewer are only among the findings. */
const MIN_LOST = 3;

export function retryProblem({ snapshot, service }: ServiceCase): Problem | undefined {
  const shares = (routesOf(snapshot).byService.get(service.id) ?? [])
    .flatMap((route) => route.shares)
    .filter((share) => share.service === service && !share.rules?.retries && !share.rules?.redirect);
  // The other routes inherit the label of the main route.
  const share = shares.find(({ name }) => !name) ?? shares[0];
  if (!share) return undefined;
  const lost = proxyRecordsOf(snapshot)
    .flatMap(({ refusals }) => refusals)
    .filter(({ cause, serviceId }) => cause === "connection-closed" && serviceId === service.id)
    .reduce((sum, { count }) => sum + count, 0);
  if (lost < MIN_LOST) return undefined;
  const label = `${routeLabel(share.name, "retry")}=true`;
  return {
    kind: "route-retry",
    key: `ingress/retry/${service.id}`,
    subject: serviceSubject(service),
    severity: "warning",
    summary: `${lost} requests to this service failed without an answer in the last hour`,
    cause: `its server closed a reused connection before any answer; let the server keep idle connections for 5 s or more, or have the HTTPS proxy repeat GET and HEAD requests with the label ${label}`,
    command: updateService(serviceName(service), "--label-add", label),
  };
}
