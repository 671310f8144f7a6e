/** Lists the addresses of a stack, and decides which node tries each. This module is pure. */
import type { Node, Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { IngressStatus, RouteShare } from "../../../api/generated/tswarm/v1/ingress.js";
import { CheckOutcome } from "../../../api/generated/tswarm/v1/route_checks.js";
import { checkResults, fails } from "../../../model/ingress/check-results.js";
import { certificateState } from "../../../model/ingress/host-certificate.js";
import { isWildcard } from "../../../model/ingress/http-routes.js";
import { routeOfRequest } from "../../../model/ingress/route-paths.js";
import { LOCAL_CLIENT, type RouteUrl, routeUrls } from "../../../model/ingress/route-urls.js";
import { coversAddress } from "../../../model/ports/host-address.js";
import { serviceName } from "../../../operations/objects.js";
import { type Address, canTry } from "./address.js";
import { portAddresses } from "./ports.js";

export interface StackFacts {
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  readonly nodes: readonly Node[];
  readonly ingress: IngressStatus | undefined;
  readonly nowMs: number;
}

export function planAddresses(facts: StackFacts): readonly Address[] {
  return facts.services.flatMap((service) => {
    const running = facts.tasks.filter(
      ({ serviceId, status }) => serviceId === service.id && status?.state === TaskState.RUNNING,
    );
    const urls = facts.ingress?.settings?.isEnabled ? routeUrls(service.spec) : [];
    return [
      ...urls.flatMap((url) => routeAddress(service, url, running, facts) ?? []),
      ...portAddresses(service, running, facts.nodes),
    ];
  });
}

/** @returns undefined for a route that denies all requests */
function routeAddress(
  service: Service,
  { route, host, url, checkUrl, isH2c }: RouteUrl,
  running: readonly Task[],
  { ingress, nodes, nowMs }: StackFacts,
): Address | undefined {
  const { settings, routes, certificates, proxies, unmet } = ingress!;
  const table = routes.flatMap((one) => one.route ?? []);
  const sharesAt = (where: string): readonly RouteShare[] =>
    (URL.canParse(where) && routeOfRequest(table, host, new URL(where).pathname)?.shares) || [];
  const isOwn = (share: RouteShare): boolean => share.serviceId === service.id;
  const own = sharesAt(url).find(isOwn);
  if (own?.rules?.denies) return undefined;

  const checks = running.flatMap(checkResults).filter((one) => one.route === route);
  const certificate = certificates.find((one) => one.host === host);
  const address: Address = { service: serviceName(service), text: url, checks, certificate };
  const unserved = (detail?: string): Address => ({ ...address, obstacle: { verb: "is not served", detail } });
  if (!own) return unserved(unmet.find(({ serviceId }) => serviceId === service.id)?.text);
  if (own.rules?.closedBecause) return unserved(own.rules.closedBecause);
  if (running.length === 0 && !own.rules?.upstream) return unserved("it has no running task");

  const able = proxies.filter(({ nodeId, problem }) => !problem && canTry(nodes.find(({ id }) => id === nodeId)));
  const state = certificate ? certificateState(certificate, nowMs) : "valid";
  if (state !== "valid") {
    const { problem } = certificate!;
    const verb = state === "expired" ? "has an expired certificate" : "has no certificate yet";
    const reasons = problem
      ? [problem.text, problem.remedy]
      : ["the certificate is being ordered", 'to see the state of the order, run "tsctl ingress ls"'];
    const awaits = !problem && able.length > 0 ? "certificate" : undefined;
    return { ...address, awaits, obstacle: { verb, detail: reasons.filter(Boolean).join("; ") } };
  }
  if (proxies.every(({ problem }) => problem)) {
    const [first] = proxies;
    if (!first) return unserved("no node runs the HTTPS proxy");
    return { ...address, obstacle: { verb: "may not be served", detail: `on ${first.hostname}, ${first.problem}` } };
  }

  const servingShares = sharesAt(checkUrl ?? url).filter(({ weight }) => weight > 0);
  const rules = servingShares[0]?.rules;
  const isForRoute =
    servingShares.length === 1 && isOwn(servingShares[0]!) && (servingShares[0]!.route ?? "") === route;
  // Such a request would only be counted as a refusal.
  const isShutOut =
    rules?.needsTrustedProxy ||
    hasLocalClient(settings?.proxyProtocol?.senders) ||
    [rules?.allowed, rules?.listenAddresses].some((list) => list?.length && !hasLocalClient(list));
  if (!checkUrl || isWildcard(host) || !isForRoute || isShutOut || able.length === 0 || checks.some(fails))
    return address;
  const proxy = able.find(({ isCurrent }) => isCurrent);
  const isPending = checks.length > 0 && checks.every(({ outcome }) => outcome === CheckOutcome.CHECK_PENDING);
  return {
    ...address,
    text: checkUrl,
    awaits: !proxy || isPending ? "node" : undefined,
    trial: proxy && { nodeId: proxy.nodeId, serviceId: service.id, url: checkUrl },
    isGuarded: Boolean(rules?.basicAuth || rules?.forwardAuth),
    isH2c,
  };
}

function hasLocalClient(prefixes: readonly string[] = []): boolean {
  return prefixes.some((prefix) => coversAddress(prefix, { interfaceName: "lo", address: LOCAL_CLIENT }));
}
