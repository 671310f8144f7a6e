/** Builds what a proxy is to serve. This module is pure. */
import type { ProxyWanted, WantedServer } from "../../../../src/agent/ingress/wanted.js";
import type { ProxyRoute } from "../../../../src/api/generated/tswarm/v1/ingress.js";

export interface TestCertificate {
  readonly id: string;
  readonly pem: string;
}

export interface Wishes extends Partial<Pick<ProxyWanted, "routes" | "trustedProxies" | "challenges">> {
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

export function wantedOf({ servers = {}, certificates = {}, ...rest }: Wishes): ProxyWanted {
  return {
    ...{ routes: [], trustedProxies: [], challenges: [], ...rest },
    servers: new Map(Object.entries(servers)),
    hosts: new Map(Object.entries(certificates).map(([host, { id }]) => [host, id])),
    certificates: new Map(Object.values(certificates).map(({ id, pem }) => [id, Buffer.from(pem)])),
  };
}
