/** Builds small clusters with routes for the tests of the diagnosis, the dashboard and the metrics. */
import type { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { CertificateStatus, IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { CheckResult } from "../../src/api/generated/tswarm/v1/route_checks.js";
import type { RouteRules } from "../../src/api/generated/tswarm/v1/route_rules.js";
import { resultsLabel } from "../../src/model/ingress/check-results.js";
import { serviceRouting } from "../../src/model/ingress/http-routes.js";
import { CHECK_RESULTS_LABEL } from "../../src/model/labels/task-label.js";
import type { ClusterObjects } from "../../src/operations/snapshot/cluster-snapshot.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { ago, node, service, task } from "./sample-cluster.js";

export const DAY = 86_400;
export const SHOP = "shop.example.com";
export const H1 = node("h1", {}, AGENT_LABELS);

type StatusFields = Parameters<typeof IngressStatus.fromPartial>[0];
type CertificateFields = Parameters<typeof CertificateStatus.fromPartial>[0];

/** @param route the labels without "tswarm.http." */
export function routed(name: string, route: Readonly<Record<string, string>> = {}, replicas = 1): Service {
  const entries = Object.entries({ host: SHOP, port: "8000", ...route });
  const labels = Object.fromEntries(entries.map(([key, value]) => [`tswarm.http.${key}`, value]));
  return service(
    name,
    {},
    { spec: { annotations: { name, labels }, mode: { $case: "replicated", value: { replicas } } } },
  );
}

export const CHECK = { route: "", port: 8000, url: `https://${SHOP}/`, isCustom: false };

export function checked(one: Task, result: Partial<CheckResult>): Task {
  const labels = { [CHECK_RESULTS_LABEL]: resultsLabel([CheckResult.fromPartial({ ...CHECK, ...result })])! };
  return { ...one, annotations: { name: "", indices: [], labels } };
}

/** @param daysLeft of a lifetime of 45 days; undefined for a host without a certificate */
export function certificate(daysLeft: number | undefined, fields: CertificateFields = {}): CertificateStatus {
  const validity = daysLeft !== undefined && {
    notBefore: ago((45 - daysLeft) * DAY),
    notAfter: ago(-daysLeft * DAY),
    issuer: "Test CA",
  };
  return CertificateStatus.fromPartial({ host: SHOP, source: "acme", ...validity, ...fields });
}

export interface IngressFacts extends StatusFields {
  /** By default each service that has replicas runs one. */
  readonly tasks?: readonly Task[];
  /** The requests and server errors of each service in the last minute. */
  readonly lastMinute?: readonly [requests: number, serverErrors: number];
  /** The server errors of the last ten seconds. */
  readonly errorsNow?: number;
  /** By the name of a route, or by the id of the service for its main route. */
  readonly rules?: Readonly<Record<string, Parameters<typeof RouteRules.fromPartial>[0]>>;
}

/** Returns a cluster of one node whose ingress is on, and serves all routes of the services. */
export function serving(
  services: readonly Service[],
  facts: IngressFacts = {},
): ClusterObjects & { readonly ingress: IngressStatus } {
  const hasReplicas = ({ spec }: Service) => spec?.mode?.$case === "replicated" && spec.mode.value.replicas > 0;
  const {
    tasks = services.filter(hasReplicas).map((one) => task(one)),
    lastMinute = [0, 0],
    errorsNow = 0,
    rules = {},
    ...fields
  } = facts;
  const claims = services.flatMap((one) => {
    const activeTasks = tasks.filter(
      ({ serviceId, status }) => serviceId === one.id && status?.state === TaskState.RUNNING,
    ).length;
    const [requests, serverErrors] = lastMinute;
    const backend = {
      serviceId: one.id,
      serviceName: one.spec?.annotations?.name,
      activeTasks,
      lastMinute: { requests, serverErrors },
      lastTenSeconds: { serverErrors: errorsNow },
    };
    return (serviceRouting(one.spec)?.routes ?? []).flatMap(
      ({ name, hosts, paths, weight = 100, redirect, upstream }) => {
        const own = redirect || upstream ? { redirect, upstream } : rules[name || one.id];
        const share = { serviceId: one.id, weight, route: name || undefined, rules: own };
        return hosts.flatMap((host) => paths.map((path) => ({ host, path, share, backend })));
      },
    );
  });
  const routes = [...new Set(claims.map(({ host, path }) => host + path))].map((name) => {
    const own = claims.filter(({ host, path }) => host + path === name);
    return {
      route: { ...own[0]!, shares: own.map(({ share }) => share) },
      backends: own.map(({ backend }) => backend),
    };
  });
  const ingress = IngressStatus.fromPartial({
    settings: { isEnabled: true },
    routes,
    certificates: [certificate(40)],
    proxies: [{ nodeId: H1.id, isCurrent: true, version: "2.6.12" }],
    ...fields,
  });
  return { nodes: [H1], services, tasks, ingress };
}
