/** Translates what is wanted into HAProxy's terms: backends, servers, entries of maps, certificates. This module is pure. */
import type { ProxyChallenge, ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { formatRange, rangeOf } from "../../../model/address.js";
import type { ProxyWanted } from "../wanted.js";
import { type CertificateEntry, type CheckedCertificate, certificateEntries } from "./certificates.js";
import type { MapName } from "./paths.js";
import { CHALLENGE_PATH } from "./request-rules.js";
import { routeMaps } from "./route-maps.js";
import { serverName, slotName } from "./servers.js";
import { invalid, isChallenge, isRoute, isServer } from "./values.js";

export type Entries = ReadonlyMap<string, string>;

/** Backends cannot be added at run time. Each service takes one from a pool, which a reload doubles when it is used up. */
export interface Pool {
  readonly size: number;
  /** The service of each backend that is taken. It stays taken for a while after the service's last route: see planSweep. */
  readonly owners: Entries;
}

export const FIRST_POOL: Pool = { size: 128, owners: new Map() };

export interface Layout {
  readonly poolSize: number;
  readonly maps: Readonly<Record<MapName, Entries>>;
  /** The names of the servers that get requests, for the backend of each routed service. */
  readonly servers: ReadonlyMap<string, ReadonlySet<string>>;
  readonly certificates: ReadonlyMap<string, CertificateEntry>;
  /** A line for each value that is left out. */
  readonly refusals: readonly string[];
}

export type LayOut = (wanted: ProxyWanted, checked: ReadonlyMap<string, CheckedCertificate>, pool: Pool) => Layout;

/**
 * Returns a function that lays out. The parts of its result whose inputs are the same objects as in the call before are the same objects too, so
 * that a task's change neither computes nor compares the routes.
 */
export function createLayOut(): LayOut {
  const routesOf = rememberLast(checkRoutes);
  const slotsOf = rememberLast(assignSlots);
  const mapsOf = rememberLast((routes: readonly ProxyRoute[], slots: Entries, taskless: string) =>
    routeMaps(routes, slots, new Set(taskless.split(" "))),
  );
  const certificatesOf = rememberLast(certificateEntries);
  const trustedOf = rememberLast(trustedEntries);
  const challengesOf = rememberLast(challengeEntries);
  return (wanted, checked, pool) => {
    const { routes, services, sharing, refusals } = routesOf(wanted.routes);
    const { size, owners, slots } = slotsOf(services, pool.owners, pool.size);
    const servers = new Map<string, ReadonlySet<string>>();
    const badServers: string[] = [];
    for (const [serviceId, slot] of slots) {
      const names = new Set<string>();
      for (const server of wanted.servers.get(serviceId) ?? []) {
        if (isServer(server)) names.add(serverName(server));
        else badServers.push(invalid("the server", serverName(server)));
      }
      servers.set(slot, names);
    }
    const taskless = sharing.filter((serviceId) => servers.get(slots.get(serviceId) ?? "")?.size === 0);
    const certificates = certificatesOf(wanted.hosts, checked);
    const trusted = trustedOf(wanted.trustedProxies);
    const challenges = challengesOf(wanted.challenges);
    return {
      poolSize: size,
      maps: {
        services: owners,
        trusted: trusted.entries,
        challenges: challenges.entries,
        ...mapsOf(routes, slots, taskless.join(" ")),
      },
      servers,
      certificates: certificates.entries,
      refusals: [refusals, badServers, certificates.refusals, trusted.refusals, challenges.refusals].flat(),
    };
  };
}

function checkRoutes(wanted: readonly ProxyRoute[]) {
  const routes = wanted.filter(isRoute);
  const servicesOf = (some: readonly ProxyRoute[]): string[] => [
    ...new Set(some.flatMap(({ shares }) => shares.map(({ serviceId }) => serviceId))),
  ];
  return {
    routes,
    services: servicesOf(routes),
    sharing: servicesOf(routes.filter(({ shares }) => shares.length > 1)),
    refusals: wanted.filter((route) => !isRoute(route)).map(({ host, path }) => invalid("the route", host + path)),
  };
}

/** @returns the pool afterwards, and the backend of each of the services */
function assignSlots(services: readonly string[], taken: Entries, poolSize: number): Pool & { slots: Entries } {
  const held = new Map([...taken].map(([slot, serviceId]) => [serviceId, slot]));
  const owners = new Map(taken);
  const slots = new Map<string, string>();
  let next = 0;
  for (const serviceId of services) {
    let slot = held.get(serviceId);
    if (slot === undefined) {
      while (owners.has(slotName(next))) next++;
      slot = slotName(next);
      owners.set(slot, serviceId);
    }
    slots.set(serviceId, slot);
  }
  let size = Math.max(poolSize, 1);
  while (size <= next) size *= 2;
  return { size, owners: owners.size === taken.size ? taken : owners, slots };
}

function trustedEntries(proxies: readonly string[]): { entries: Entries; refusals: string[] } {
  const entries = new Map<string, string>();
  const refusals: string[] = [];
  for (const text of proxies) {
    const range = rangeOf(text);
    if (range) entries.set(formatRange(range), "trusted");
    else refusals.push(invalid("the trusted proxy", text));
  }
  return { entries, refusals };
}

function challengeEntries(challenges: readonly ProxyChallenge[]): { entries: Entries; refusals: string[] } {
  return {
    entries: new Map(challenges.filter(isChallenge).map(({ token, answer }) => [CHALLENGE_PATH + token, answer])),
    refusals: challenges.filter((one) => !isChallenge(one)).map(({ token }) => invalid("the challenge", token)),
  };
}

function rememberLast<Inputs extends readonly unknown[], Result>(
  compute: (...inputs: Inputs) => Result,
): (...inputs: Inputs) => Result {
  let last: { inputs: Inputs; result: Result } | undefined;
  return (...inputs) => {
    if (!last?.inputs.every((input, index) => input === inputs[index])) last = { inputs, result: compute(...inputs) };
    return last.result;
  };
}
