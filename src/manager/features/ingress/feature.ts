/** HTTP routes to services, served by a proxy on the nodes, and their certificates. */

import { IngressService } from "../../../api/generated/tswarm/v1/ingress.js";
import { HTTP_ROUTES } from "../../../model/docker/docker-limits.js";
import { hostlessCheck } from "../../../model/ingress/hostless-checks.js";
import { HTTP_LABELS } from "../../../model/ingress/http-labels.js";
import { hasHostlessCheck, serviceRouting } from "../../../model/ingress/http-routes.js";
import { routeCapabilityOf } from "../../../model/ingress/http-targets.js";
import { hostnameOf } from "../../calls/names.js";
import { CHOSEN, WITH_ROLLBACK } from "../../control/hooks.js";
import type { Feature } from "../../feature.js";
import { CERTIFICATE_KINDS } from "./certificates/records.js";
import { withoutSealingKey } from "./certificates/sealed-keys.js";
import { checkNewSecret, routesUsing } from "./certificates/secret-use.js";
import { ingressEvent, openingEvents } from "./ingress-events.js";
import { addIngress } from "./ingress-series.js";
import { LeaderIngress } from "./leader-ingress.js";
import { releaseLeftRoutes } from "./left-routes.js";
import { openedRoutes } from "./opened-routes.js";
import { isProxied, PROXY_NODES } from "./proxy-nodes.js";
import { checkProxyPorts } from "./proxy-ports.js";
import { checkHttpLabels, checkNetworkRemoval, checkRoutes, reviewRoutes } from "./route-checks.js";
import { forgetClaims, queueClaims, replacesForRoutes } from "./route-claims.js";
import { refuseReplacedSecret } from "./route-secrets.js";
import { ingressSettings, SETTINGS, withoutGuard } from "./settings.js";

const ENABLED = `its HTTPS proxy is enabled, and Docker's managers renew no certificates; first run "tsctl ingress disable"`;
const IS_PROXY = `it runs the HTTPS proxy, and Docker's nodes serve no routes; exclude the node with "tsctl ingress enable --constraint"`;

export const INGRESS: Feature<LeaderIngress> = {
  labels: HTTP_LABELS,
  checkSpec: checkHttpLabels,
  use: {
    capability: "http-routes",
    // An older agent would neither open the port to the proxies, nor tell them of the task.
    byTask: (task) => routeCapabilityOf(task) === "http-routes",
    byService: ({ spec }) => serviceRouting(spec) && !hasHostlessCheck(spec?.annotations?.labels) && HTTP_ROUTES,
    *byCluster(read) {
      if (!ingressSettings(read).isEnabled) return;
      yield {
        what: "the HTTPS proxy",
        underDocker: "the HTTPS proxy is enabled: a Docker leader renews no certificates",
        remedy: 'run "tsctl ingress disable"',
      };
    },
    *onReturn({ worker, ingress }) {
      if (!worker && ingress?.settings?.isEnabled) yield { subject: "cluster", text: ENABLED, isRefusal: true };
      if (!ingress?.proxies.some(({ nodeId }) => nodeId === worker?.id)) return;
      yield { subject: `host ${hostnameOf(worker)}`, text: IS_PROXY, isRefusal: true };
    },
  },
  admission: [
    { paths: CHOSEN, verify: checkRoutes },
    {
      paths: WITH_ROLLBACK,
      verify: checkProxyPorts,
      apply(service, { stored }, tx) {
        queueClaims(tx, service, stored);
        return service;
      },
    },
  ],
  reviewDryRun: reviewRoutes,
  openings: (changes, tx) => openingEvents(openedRoutes(changes, tx)),
  removeService(tx, { id, spec }) {
    forgetClaims(tx, id);
    if (serviceRouting(spec)) releaseLeftRoutes(tx, id);
  },
  checkNetworkRemoval,
  checkNewSecret,
  checkResentSecret: refuseReplacedSecret,
  secretUsers: routesUsing,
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
  events: ({ object, previous }) => {
    if (object.kind !== SETTINGS.kind) return undefined;
    return ingressEvent(previous && withoutGuard(SETTINGS.of(previous)), withoutGuard(SETTINGS.of(object)));
  },
  metrics: (page, store, leader) => leader && store.view((read) => addIngress(page, leader.status(), read, Date.now())),
};
