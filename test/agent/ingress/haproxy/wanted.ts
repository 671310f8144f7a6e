/** Builds what a proxy is to serve. This module is pure. */
import type { ProxyWanted, WantedServer } from "../../../../src/agent/ingress/wanted.js";
import type { ProxyRoute, RouteShare } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../../../src/api/generated/tswarm/v1/route_rules.js";

export interface TestCertificate {
  readonly id: string;
  readonly pem: string;
}

export interface ProxySetup
  extends Partial<
    Pick<
      ProxyWanted,
      | "routes"
      | "trustedProxies"
      | "senders"
      | "isDrained"
      | "isStopping"
      | "challenges"
      | "passwordFiles"
      | "accessLog"
      | "betweenTasks"
    >
  > {
  readonly servers?: Readonly<Record<string, readonly WantedServer[]>>;
  /** By host. */
  readonly certificates?: Readonly<Record<string, TestCertificate>>;
}

/** @param address such as "shop.test/api" @param services a service's id, or the weights of several */
export function route(address: string, services: string | Record<string, number>, isPlain = false): ProxyRoute {
  const [, host = "", path] = /^([^/]*)(.*)$/.exec(address) ?? [];
  const weights = typeof services === "string" ? { [services]: 100 } : services;
  const shares = Object.entries(weights).map(([serviceId, weight]) => ({ serviceId, weight }));
  return { host, path: path || "/", shares, isPlain };
}

export function plain(address: string, services: string | Record<string, number>): ProxyRoute {
  return route(address, services, true);
}

/** Gives rules, and a name or a target, to each share of a route. */
export function withRules(base: ProxyRoute, rules: Partial<RouteRules>, more: Partial<RouteShare> = {}): ProxyRoute {
  return { ...base, shares: base.shares.map((share) => ({ ...share, rules: RouteRules.fromPartial(rules), ...more })) };
}

export function wantedOf({ servers = {}, certificates = {}, ...rest }: ProxySetup): ProxyWanted {
  return {
    routes: [],
    trustedProxies: [],
    challenges: [],
    passwordFiles: [],
    ...rest,
    servers: new Map(Object.entries(servers)),
    hosts: new Map(Object.entries(certificates).map(([host, { id }]) => [host, id])),
    certificates: new Map(Object.values(certificates).map(({ id, pem }) => [id, Buffer.from(pem)])),
  };
}
