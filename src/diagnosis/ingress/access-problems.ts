/** Finds routes that are closed, lack their login service, or can be bypassed through a published port. It is pure. */

import { getOrAdd } from "../../async/get-or-add.js";
import { allowNoneLabels, serviceRouting, usesPolicy } from "../../model/ingress/http-routes.js";
import { EVERYBODY, NONE } from "../../model/ingress/http-settings.js";
import { bypassesOf } from "../../model/ingress/route-bypass.js";
import { barePath } from "../../model/ingress/route-paths.js";
import { isProtected } from "../../model/ingress/route-protection.js";
import { lackingMiddlewares, type MiddlewareLookUp, middlewareLookUp } from "../../model/traefik/counterparts.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { ServiceCase } from "../facts.js";
import { updateService } from "../next-step.js";
import type { Problem } from "../problem.js";
import { readable, tsctl } from "../wording.js";
import { type HttpRoute, type RouteShare, routesOf, siteName } from "./routes.js";

export type RouteFault = Pick<
  Problem,
  "severity" | "summary" | "cause" | "command" | "isPast" | "isQuiet" | "dependsOn" | "pastTaskId"
>;

export function closedRoutes({ snapshot, service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  const closed = own.flatMap((route) => {
    const cause = route.shares.find((share) => share.service === service)?.rules?.closedBecause;
    return cause ? { name: siteName(route), cause } : [];
  });
  if (closed.length === 0) return undefined;
  const { cause } = closed[0]!;
  const unmet = snapshot.ingress?.unmet.find(({ closure }) => closure?.closedBecause === cause);
  const { text = cause, command } = unmet?.closure ?? {};
  return {
    severity: "error",
    summary: `${nameList(closed.map(({ name }) => name))} ${closed.length > 1 ? "are closed and answer" : "is closed and answers"} 503`,
    cause: readable(snapshot, text),
    command: command ?? tsctl("service inspect --pretty", serviceName(service)),
  };
}

export function bypassedRoutes({ service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  const found = own.flatMap((route) => {
    const share = route.shares.find((one) => one.service === service);
    const [port] = bypassesOf(service.spec, share?.port, share?.rules);
    return port ? { name: siteName(route), port } : [];
  });
  if (found.length === 0) return undefined;
  const { targetPort } = found[0]!.port;
  return {
    severity: "warning",
    summary: `a published port bypasses the access rules of ${nameList(found.map(({ name }) => name))}`,
    cause: `port ${targetPort} of the service is also published on all addresses; requests to that port do not go through the HTTPS proxy, so the proxy cannot check their passwords and client addresses; remove the published port, or publish it only on a private address`,
    command: updateService(serviceName(service), "--publish-rm", String(targetPort)),
  };
}

export function openSuffixes({ service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  const open = own.filter(({ hasOpenSuffixes }) => hasOpenSuffixes);
  if (open.length === 0) return undefined;
  const stem = `${barePath(open[0]!.path)}.`;
  return {
    severity: "warning",
    summary: `the access rules of ${nameList(open.map(siteName))} do not cover suffixes, as in ${stem}json`,
    cause: `many applications answer ${stem}json as they answer the path without a suffix; to cover the suffixes, add a route for the path "${stem}" with path-match=starts-with and the same rules`,
    command: tsctl("service inspect --pretty", serviceName(service)),
  };
}

/** The leader refuses a new allow=none, but a service or a policy may have it from before. */
export function misleadingList({ snapshot, service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  // On a shared route, none leaves a service under its partner's rules, from which the advice would free it.
  if (own.some(({ shares }) => shares.length > 1 && shares.some(({ rules }) => isProtected(rules)))) return undefined;
  const [label] = allowNoneLabels(service.spec);
  const policy = snapshot.ingress?.policies.find(
    ({ policy: one }) => one?.settings.allow === NONE && usesPolicy(serviceRouting(service.spec), one.name),
  )?.policy?.name;
  if (label === undefined && policy === undefined) return undefined;
  return {
    severity: "warning",
    summary: `${label ? `the label ${label}=none` : `in the policy ${policy}, allow=none`} admits every address`,
    cause: `the value none switches the list of clients off; to admit nobody, use the key deny; to go on admitting everybody, write ${EVERYBODY}`,
    command: label
      ? updateService(serviceName(service), "--label-add", `${label}=${EVERYBODY}`)
      : tsctl("ingress policy set", policy!, `allow=${EVERYBODY}`),
  };
}

/** Returns the login service that a share asks, if that has no task to answer. */
export function deadLogin(snapshot: ClusterSnapshot, { rules }: RouteShare): RouteShare["service"] | undefined {
  const id = rules?.forwardAuth?.serviceId ?? "";
  const login = routesOf(snapshot)
    .byService.get(id)?.[0]
    ?.shares.find(({ service }) => service.id === id);
  return login?.backend?.activeTasks === 0 ? login.service : undefined;
}

export function withoutLogin({ snapshot, service }: ServiceCase, own: readonly HttpRoute[]): RouteFault | undefined {
  const refused = own.flatMap((route) => {
    const share = route.shares.find((one) => one.service === service);
    const login = share && deadLogin(snapshot, share);
    return login && login !== service ? { name: siteName(route), login } : [];
  });
  if (refused.length === 0) return undefined;
  const login = serviceName(refused[0]!.login);
  return {
    severity: "error",
    summary: `nobody can log in to ${nameList(refused.map(({ name }) => name))}`,
    cause: `its login service ${login} has no active task`,
    command: tsctl("why", login),
    dependsOn: refused.map((one) => one.login.id),
  };
}

const SURROUNDINGS = new WeakMap<ClusterSnapshot, MiddlewareLookUp>();

export function lostMiddlewares({ snapshot, service }: ServiceCase): RouteFault | undefined {
  // Without the leader's answer the policies are not known.
  const policies = snapshot.ingress?.policies;
  if (!policies) return undefined;
  const around = getOrAdd(SURROUNDINGS, snapshot, () =>
    middlewareLookUp(
      () => [...snapshot.services.values()],
      (name) => policies.find(({ policy }) => policy?.name === name)?.policy?.settings,
    ),
  );
  const text = lackingMiddlewares(service.spec, around);
  if (text === undefined) return undefined;
  return {
    severity: "warning",
    summary: "the HTTPS proxy does not apply the Traefik middlewares in the service's labels",
    cause: `${readable(snapshot, text)}; add the equivalent tswarm labels, or remove Traefik's labels if you do not need the middleware`,
    command: tsctl("ingress convert", serviceName(service)),
  };
}
