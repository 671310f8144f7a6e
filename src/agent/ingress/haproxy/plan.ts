/** Compares what HAProxy serves with a layout, and orders the steps so that no request meets a half-built route. This module is pure. */
import type { ProxyWanted } from "../wanted.js";
import type { CertificateEntry } from "./certificates.js";
import { type Entries, type Layout, taskServers } from "./layout.js";
import type { MapName } from "./paths.js";
import { unavailableRoute, withCheckAndHoldOf } from "./route-maps.js";
import { choiceOfName, isFallback, isSlot, serverOfName } from "./servers.js";

/** What a worker of HAProxy serves. */
export interface Served {
  readonly poolSize: number;
  readonly maps: Readonly<Record<MapName, Entries>>;
  /** The backends outside of the pool, by name. */
  readonly backends: ReadonlyMap<string, unknown>;
  /** The names of the servers that get requests, by backend. */
  readonly servers: ReadonlyMap<string, ReadonlySet<string>>;
  /** The servers in maintenance, as BACKEND/NAME. */
  readonly retired: ReadonlySet<string>;
  /** The certificates in the list, by the names of their files. */
  readonly certificates: ReadonlyMap<string, unknown>;
  /** The certificates that are loaded but not listed, because an agent was interrupted. */
  readonly unlisted: readonly string[];
  /** The certificate whose transaction was left open. */
  readonly uncommitted?: string;
}

interface ServerStep {
  readonly kind: "add-server" | "enable-server" | "retire-server" | "delete-server";
  readonly server: string;
}

export type ProxyStep =
  | ServerStep
  | { readonly kind: "add-entries"; readonly map: MapName; readonly entries: readonly (readonly [string, string])[] }
  | { readonly kind: "set-entry"; readonly map: MapName; readonly key: string; readonly value: string }
  | { readonly kind: "delete-entry"; readonly map: MapName; readonly key: string }
  | { readonly kind: "add-certificate"; readonly name: string; readonly entry: CertificateEntry }
  | { readonly kind: "abort-certificate" | "unlist-certificate" | "delete-certificate"; readonly name: string }
  /** Waits until no thread is in the middle of routing a request by what was true before. */
  | { readonly kind: "barrier" };

/** A command with its payload must fit HAProxy's buffer of 16 KiB. */
export const MAX_PAYLOAD_BYTES = 15_000;
const BARRIER: ProxyStep = { kind: "barrier" };

/** Whether the layout cannot be reached at run time. @param version the worker's */
export function needsReload(served: Served, layout: Layout, version: string): boolean {
  return (
    layout.poolSize > served.poolSize ||
    [...layout.backends.keys()].some((name) => !served.backends.has(name)) ||
    (!addsTlsServers(version) && planServers(served, layout).additions.some(isNewTlsServer)) ||
    newCertificates(served, layout).some(([, { pem }]) => pem.length > MAX_PAYLOAD_BYTES)
  );
}

/** First builds what routes will refer to, then changes the routes, then removes what they referred to. */
export function plan(served: Served, layout: Layout): ProxyStep[] {
  const changesOf = (map: MapName) => planMap(map, served.maps[map], layout.maps[map]);
  const whole = (map: MapName): ProxyStep[] => Object.values(changesOf(map)).flat();
  const shares = changesOf("shares");
  const servers = planServers(served, layout);
  const certificates = planCertificates(served, layout);
  const routes = whole("routes");
  const removals = [...shares.deletions, ...servers.retirements];
  return [
    ...whole("services"),
    ...servers.additions,
    ...certificates.additions,
    ...whole("trusted"),
    ...whole("senders"),
    ...whole("challenges"),
    ...whole("node"),
    ...whole("clients"),
    ...shares.additions,
    ...shares.updates,
    ...routes,
    ...(removals.length > 0 ? [BARRIER, ...removals] : []),
    ...(servers.retirements.length > 0 ? [BARRIER] : []),
    ...certificates.removals,
  ];
}

/**
 * Returns the steps for a worker that serves on because a reload fails. Routes that are new, or whose access rules it lacks, answer 503, and removed
 * ones go. The others stay as they are, and their servers follow the tasks, so that tasks can still be replaced.
 * Proxies in front that are no longer listed lose their trust.
 */
export function planWithoutReload(
  served: Served,
  layout: Layout,
  tasks: ProxyWanted["servers"],
  version: string,
): ProxyStep[] {
  const routes = new Map<string, string>();
  for (const [key, value] of layout.maps.routes) {
    const present = served.maps.routes.get(key);
    if (present !== undefined && switchesFallback(served, layout, present, value)) {
      routes.set(key, value);
      continue;
    }
    const stays = present === value || (present !== undefined && !layout.guarded.has(key));
    routes.set(key, stays ? withCheckAndHoldOf(present, value) : unavailableRoute(value));
  }
  const servers = new Map(served.servers);
  for (const [name, serviceId] of served.maps.services) {
    const choice = choiceOfName(name);
    if (choice) servers.set(name, taskServers(tasks.get(serviceId), choice));
  }
  for (const [name, wanted] of layout.servers) {
    if (isSlot(name) ? served.maps.services.has(name) : served.backends.has(name)) servers.set(name, wanted);
  }
  const { additions, retirements } = planServers(served, { ...layout, servers });
  const impossible = new Set(
    addsTlsServers(version) ? [] : additions.filter(isNewTlsServer).map(({ server }) => server),
  );
  return [
    ...(["trusted", "senders"] as const).flatMap((map) => planMap(map, served.maps[map], layout.maps[map]).deletions),
    ...Object.values(planMap("routes", served.maps.routes, routes)).flat(),
    ...additions.filter(({ server }) => !impossible.has(server)),
    ...retirements,
    BARRIER,
  ];
}

/** Whether a route goes to its fallback or comes back, and the worker has the backend that it needs. */
function switchesFallback(served: Served, layout: Layout, present: string, wanted: string): boolean {
  const [from = "", to = ""] = [present, wanted].map((value) => value.split(":")[0]);
  const isOwned = served.maps.services.has(to) && served.maps.services.get(to) === layout.maps.services.get(to);
  return (isFallback(from) || isFallback(to)) && (isSlot(to) ? isOwned : served.backends.has(to));
}

/** Returns what is served once the steps of {@link plan} have succeeded. */
export function servedAfter(served: Served, layout: Layout, steps: readonly ProxyStep[]): Served {
  const retired = new Set(served.retired);
  for (const step of steps) {
    if (step.kind === "retire-server") retired.add(step.server);
    if (step.kind === "enable-server") retired.delete(step.server);
  }
  const { maps, servers, certificates } = layout;
  return { poolSize: served.poolSize, backends: served.backends, maps, servers, retired, certificates, unlisted: [] };
}

export interface RetiredServer {
  readonly server: string;
  /** Whether it has been in maintenance for longer than a request can go on retrying. */
  readonly isSettled: boolean;
  readonly hasConnections: boolean;
}

/**
 * Deletes the servers that nothing refers to any more, and frees the backends of services without routes. Neither is done at once: HAProxy 2.6
 * frees a server although a request that waits for its retry still points to it, and such a request must not find another service's servers.
 */
export function planSweep(layout: Layout, retired: readonly RetiredServer[]): ProxyStep[] {
  const unsettled = new Set(retired.filter(({ isSettled }) => !isSettled).map(({ server }) => server.split("/")[0]));
  return [
    ...retired
      .filter(({ isSettled, hasConnections }) => isSettled && !hasConnections)
      .map(({ server }): ProxyStep => ({ kind: "delete-server", server })),
    ...[...layout.maps.services.keys()]
      .filter((slot) => !layout.servers.has(slot) && !unsettled.has(slot))
      .map((key): ProxyStep => ({ kind: "delete-entry", map: "services", key })),
  ];
}

/** Long keys are added first and deleted last, so that the requests for /api never fall to the route of / on the way. */
function planMap(
  map: MapName,
  actual: Entries,
  wanted: Entries,
): Record<"additions" | "updates" | "deletions", ProxyStep[]> {
  if (actual === wanted) return { additions: [], updates: [], deletions: [] };
  const entries = [...wanted].filter(([key]) => !actual.has(key)).sort(([a], [b]) => b.length - a.length);
  return {
    additions: entries.length > 0 ? [{ kind: "add-entries", map, entries }] : [],
    updates: [...wanted]
      .filter(([key, value]) => actual.has(key) && actual.get(key) !== value)
      .map(([key, value]) => ({ kind: "set-entry", map, key, value })),
    deletions: [...actual.keys()]
      .filter((key) => !wanted.has(key))
      .sort((a, b) => a.length - b.length)
      .map((key) => ({ kind: "delete-entry", map, key })),
  };
}

function planServers(served: Served, layout: Layout): Record<"additions" | "retirements", ServerStep[]> {
  return {
    additions: missingFrom(served.servers, layout.servers).flatMap((server): ServerStep[] => [
      ...(served.retired.has(server) ? [] : [{ kind: "add-server", server } as const]),
      { kind: "enable-server", server },
    ]),
    retirements: missingFrom(layout.servers, served.servers).map((server) => ({ kind: "retire-server", server })),
  };
}

function addsTlsServers(version: string): boolean {
  return !/^2\.4\b/.test(version);
}

function isNewTlsServer({ kind, server }: ServerStep): boolean {
  return kind === "add-server" && serverOfName(server).isTls === true;
}

function missingFrom(some: Layout["servers"], others: Layout["servers"]): string[] {
  const missing: string[] = [];
  for (const [slot, names] of others) {
    for (const name of names) if (!some.get(slot)?.has(name)) missing.push(`${slot}/${name}`);
  }
  return missing;
}

/** A renewed certificate is listed beside the old one, which HAProxy serves until it is unlisted. */
function planCertificates(served: Served, layout: Layout): Record<"additions" | "removals", ProxyStep[]> {
  const listed = served.certificates === layout.certificates ? [] : [...served.certificates.keys()];
  return {
    additions: [
      ...(served.uncommitted === undefined ? [] : [{ kind: "abort-certificate", name: served.uncommitted } as const]),
      ...served.unlisted.map((name): ProxyStep => ({ kind: "delete-certificate", name })),
      ...newCertificates(served, layout).map(([name, entry]): ProxyStep => ({ kind: "add-certificate", name, entry })),
    ],
    removals: listed
      .filter((name) => !layout.certificates.has(name))
      .flatMap((name): ProxyStep[] => [
        { kind: "unlist-certificate", name },
        { kind: "delete-certificate", name },
      ]),
  };
}

function newCertificates(served: Served, layout: Layout): [string, CertificateEntry][] {
  if (served.certificates === layout.certificates) return [];
  return [...layout.certificates].filter(([name]) => !served.certificates.has(name));
}
