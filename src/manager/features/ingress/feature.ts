/** HTTP routes to services, served by a proxy on the nodes, and their certificates. */

import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { IngressService } from "../../../api/generated/tswarm/v1/ingress.js";
import { type DockerLimit, HTTP_ROUTES, harmful } from "../../../model/docker/docker-limits.js";
import { hostlessCheck } from "../../../model/ingress/hostless-checks.js";
import { HTTP_LABELS } from "../../../model/ingress/http-labels.js";
import {
  conditionLabel,
  fallbackLabel,
  hasHostlessCheck,
  needsRouteRules,
  serviceRouting,
} from "../../../model/ingress/http-routes.js";
import { hostnameOf } from "../../calls/names.js";
import { CHOSEN, WITH_ROLLBACK, WRITTEN } from "../../control/hooks.js";
import type { Feature } from "../../feature.js";
import { checkDnsSecretRemoval, checkNoDnsSecret } from "./certificates/dns-settings.js";
import { CERTIFICATE_KINDS } from "./certificates/records.js";
import { withoutSealingKey } from "./certificates/sealed-keys.js";
import { checkNewSecret, routesUsing } from "./certificates/secret-use.js";
import { ingressEvent, openingEvents, policyEvent } from "./ingress-events.js";
import { addIngress } from "./ingress-series.js";
import { LeaderIngress } from "./leader-ingress.js";
import { releaseLeftRoutes } from "./left-routes.js";
import { refuseAllowNone, refuseBypass } from "./open-ways.js";
import { openedRoutes } from "./opened-routes.js";
import { checkNewPasswords, passwordUsers } from "./password-secrets.js";
import { POLICIES } from "./policy-records.js";
import { isProxied, PROXY_NODES } from "./proxy-nodes.js";
import { checkProxyPorts } from "./proxy-ports.js";
import { checkHttpLabels, checkNetworkRemoval, checkRoutes, reviewRoutes } from "./route-checks.js";
import { forgetClaims, queueClaims, replacesForRoutes } from "./route-claims.js";
import { refuseReplacedSecret } from "./route-secrets.js";
import { ingressSettings, SETTINGS, withoutGuard } from "./settings.js";
import { forgetSuffixGuards, guardWrittenSuffixes } from "./suffix-guards.js";

const ENABLED = `its HTTPS proxy is enabled, and Docker's managers renew no certificates; first run "tsctl ingress disable"`;
const IS_PROXY = `it runs the HTTPS proxy, and Docker's nodes serve no routes; exclude the node with "tsctl ingress enable --constraint"`;

export const INGRESS: Feature<LeaderIngress> = {
  labels: HTTP_LABELS,
  checkSpec: checkHttpLabels,
  use: {
    byService: ({ spec }) => routeLimits(spec),
    byCluster: (read) =>
      ingressSettings(read).isEnabled ? ["the HTTPS proxy is enabled: a Docker leader renews no certificates"] : [],
    *onReturn({ worker, ingress }) {
      if (!worker && ingress?.settings?.isEnabled) yield { subject: "cluster", text: ENABLED, isRefusal: true };
      if (!ingress?.proxies.some(({ nodeId }) => nodeId === worker?.id)) return;
      yield { subject: `host ${hostnameOf(worker)}`, text: IS_PROXY, isRefusal: true };
    },
  },
  admission: [
    { paths: CHOSEN, verify: checkRoutes },
    { paths: WRITTEN, check: refuseAllowNone, verify: refuseBypass },
    {
      paths: WITH_ROLLBACK,
      verify: checkProxyPorts,
      apply(service, write, tx) {
        queueClaims(tx, service, write.stored);
        guardWrittenSuffixes(tx, write);
        return service;
      },
    },
    { paths: WITH_ROLLBACK, verify: ({ spec }, read) => checkNoDnsSecret(read, spec) },
  ],
  reviewDryRun: reviewRoutes,
  openings: (changes, tx) => openingEvents(openedRoutes(changes, tx)),
  removeService(tx, { id, spec }) {
    forgetClaims(tx, id);
    forgetSuffixGuards(tx, id);
    if (serviceRouting(spec)) releaseLeftRoutes(tx, id);
  },
  checkNetworkRemoval,
  checkNewSecret(read, name, nowMs) {
    checkNewSecret(read, name, nowMs);
    checkNewPasswords(read, name);
  },
  checkResentSecret: refuseReplacedSecret,
  secretUsers: (read, name) => [
    ...routesUsing(read, name),
    ...passwordUsers(read, name),
    ...checkDnsSecretRemoval(read, name),
  ],
  hiddenKinds: CERTIFICATE_KINDS,
  shownCluster: withoutSealingKey,
  tasks: {
    replacesForRoutes,
    isProxied: (read, id) => hostlessCheck(read.get("service", id)?.spec) !== undefined || isProxied(read, id),
    beforeRollback: (tx, service) => queueClaims(tx, { id: service.id, spec: service.previousSpec }, service),
    proxies: PROXY_NODES,
  },
  leader: (context) => new LeaderIngress(context),
  rpcs: [
    {
      definition: IngressService,
      callers: "users",
      reads: ["getIngress"],
      purpose: "managing the HTTPS proxy",
      onLeader: (leader) => leader.service(),
    },
  ],
  events: ({ object, previous, action }) => {
    if (object.kind === POLICIES.kind)
      return policyEvent(previous && POLICIES.of(previous), POLICIES.of(object), action === "remove");
    if (object.kind !== SETTINGS.kind) return undefined;
    return ingressEvent(previous && withoutGuard(SETTINGS.of(previous)), withoutGuard(SETTINGS.of(object)));
  },
  metrics: (page, store, leader) => leader && store.view((read) => addIngress(page, leader.status(), read, Date.now())),
};

function routeLimits(spec: ServiceSpec | undefined): readonly DockerLimit[] {
  const labels = spec?.annotations?.labels;
  const settings = [
    ...(serviceRouting(spec) && !hasHostlessCheck(labels) ? [HTTP_ROUTES.what] : []),
    ...(needsRouteRules(labels) ? ["a route with more than a host, a path and a port"] : []),
    ...[conditionLabel(labels), fallbackLabel(labels)].flatMap((label) => (label ? `the label ${label}` : [])),
  ];
  return settings.map((what) => harmful("node", what, HTTP_ROUTES.effect));
}
