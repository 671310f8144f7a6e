/** Translates what is wanted into HAProxy's terms: backends, servers, entries of maps, certificates. This module is pure. */
import type { ProxyChallenge, ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { formatRange, rangeOf } from "../../../model/network/address.js";
import type { ProxyWanted, WantedServer } from "../wanted.js";
import { type Backend, type Placement, placeRoutes } from "./backends.js";
import { type CertificateEntry, type CheckedCertificate, certificateEntries } from "./certificates.js";
import { assignGates } from "./hold.js";
import { NOTHING_OUTSIDE, type Outside } from "./outside.js";
import type { MapName, Paths } from "./paths.js";
import { CHALLENGE_PATH, DRAINED, STOPPING } from "./request-rules.js";
import { routeMaps, routesByKey } from "./route-maps.js";
import { bucketEntries } from "./rules/balancing.js";
import { chosenServer, isSlot, machineServerName, serverName, slotName, type TaskChoice } from "./servers.js";
import { invalid, isChallenge, isServer } from "./values.js";

export type Entries = ReadonlyMap<string, string>;

/** Backends cannot be added at run time. Each service takes one from a pool, which a reload doubles when it is used up. */
export interface Pool {
  readonly size: number;
  /** The service of each backend that is taken, also outside of the pool. It stays taken for a while after the service's last route: see planSweep. */
  readonly owners: Entries;
}

export const FIRST_POOL: Pool = { size: 128, owners: new Map() };

export interface Layout {
  readonly poolSize: number;
  readonly maps: Readonly<Record<MapName, Entries>>;
  /** The rules of each backend outside of the pool. */
  readonly backends: ReadonlyMap<string, string>;
  /** Those of them that take part in a sign-in. */
  readonly waiting: readonly string[];
  /** The names of the servers that get requests, for each backend that is used. */
  readonly servers: ReadonlyMap<string, ReadonlySet<string>>;
  /** The gates at which requests wait. */
  readonly closedGates: ReadonlySet<string>;
  /** The keys of the routes that keep some clients out. */
  readonly guarded: ReadonlySet<string>;
  readonly certificates: ReadonlyMap<string, CertificateEntry>;
  readonly outside: Outside;
  /** A line for each value that is left out. */
  readonly refusals: readonly string[];
}

export type LayOut = (
  wanted: ProxyWanted,
  checked: ReadonlyMap<string, CheckedCertificate>,
  pool: Pool,
  outside?: Outside,
) => Layout;

type Names = ReadonlyMap<Backend, string>;

/**
 * Returns a function that lays out. The parts of its result whose inputs are the same objects as in the call before are the same objects too, so
 * that a task's change neither computes nor compares the routes.
 */
export function createLayOut(paths: Paths): LayOut {
  const placementOf = rememberLast(
    (routes: readonly ProxyRoute[], passwordFiles: ProxyWanted["passwordFiles"], rootsDigest: string | undefined) =>
      summarize(placeRoutes(routes, { paths, passwordFiles, rootsDigest })),
  );
  const namesOf = rememberLast(assignNames);
  const mapsOf = rememberLast((routes: Placement["routes"], names: Names, taskless: string, gates: string) =>
    routeMaps(routes, (backend) => names.get(backend)!, new Set(taskless.split(" ")), new Map(JSON.parse(gates))),
  );
  const clientsOf = rememberLast(clientEntries);
  const certificatesOf = rememberLast(certificateEntries);
  const trustedOf = rememberLast(addressEntries);
  const sendersOf = rememberLast(addressEntries);
  const challengesOf = rememberLast(challengeEntries);
  const nodeOf = rememberLast(
    (isDrained?: boolean, isStopping?: boolean): Entries =>
      new Map([...(isDrained ? [DRAINED] : []), ...(isStopping ? [STOPPING] : [])].map((key) => [key, "yes"])),
  );
  let gates: Entries = new Map();
  return (wanted, checked, pool, outside = NOTHING_OUTSIDE) => {
    const placed = placementOf(wanted.routes, wanted.passwordFiles, outside.roots?.digest);
    const { size, owners, names } = namesOf(placed.backends, pool.owners, pool.size);
    const servers = new Map<string, ReadonlySet<string>>();
    const badServers: string[] = [];
    for (const [{ serviceId = "", fallbackId = serviceId, tasks, machine }, name] of names) {
      const addresses = machine?.isNamed ? outside.addresses[machine.host] : machine && [machine.host];
      const ofMachine = new Set(addresses?.map((address) => machineServerName(machine!, address)));
      servers.set(name, tasks ? taskServers(wanted.servers.get(fallbackId), tasks, badServers) : ofMachine);
    }
    const awaited = awaitedBackends(wanted, names, servers);
    gates = assignGates(awaited.values(), gates);
    const gatesOfBackends = [...awaited].map(([name, key]) => [name, gates.get(key)]);
    const named = (backends: readonly Backend[]): string[] => backends.map((backend) => names.get(backend)!);
    const taskless = named(placed.sharing).filter((name) => servers.get(name)?.size === 0);
    const byClient = named(placed.byClient).map((name) => [name, ...servers.get(name)!].join(" "));
    const certificates = certificatesOf(wanted.hosts, checked);
    const trusted = trustedOf("the trusted proxy", wanted.trustedProxies);
    const senders = sendersOf("the PROXY protocol sender", wanted.senders);
    const challenges = challengesOf(wanted.challenges);
    return {
      poolSize: size,
      maps: {
        services: owners,
        trusted: trusted.entries,
        senders: senders.entries,
        challenges: challenges.entries,
        node: nodeOf(wanted.isDrained, wanted.isStopping),
        clients: clientsOf(byClient.join("\n")),
        ...mapsOf(placed.routes, names, taskless.join(" "), JSON.stringify(gatesOfBackends)),
      },
      backends: placed.texts,
      waiting: placed.waiting,
      closedGates: new Set(gates.values()),
      guarded: placed.guarded,
      servers,
      certificates: certificates.entries,
      outside,
      refusals: [
        placed.refusals,
        badServers,
        certificates.refusals,
        trusted.refusals,
        senders.refusals,
        challenges.refusals,
        outside.problems,
      ].flat(),
    };
  };
}

/** Returns the names of a backend's servers. @param refusals gets a line for each that is left out */
export function taskServers(
  tasks: readonly WantedServer[] | undefined,
  choice: TaskChoice,
  refusals: string[] = [],
): Set<string> {
  const names = new Set<string>();
  // The choice is made for each backend, because a preferred task may lack the port of one route.
  const preferred = new Set<string>();
  for (const task of tasks ?? []) {
    const server = chosenServer(task, choice);
    if (server && isServer(server)) (task.isPreferred ? preferred : names).add(serverName(server));
    else if (server) refusals.push(invalid("the server", serverName(server)));
  }
  return preferred.size > 0 ? preferred : names;
}

/**
 * Finds the backends that have no server because their service is between two tasks.
 * @returns by their names, a key that stays the same when a release gives the route other rules or another port
 */
function awaitedBackends({ betweenTasks, isStopping }: ProxyWanted, names: Names, servers: Layout["servers"]): Entries {
  const awaited = new Map<string, string>();
  // The last worker has nobody to pass its requests to.
  if (!betweenTasks?.size || isStopping) return awaited;
  for (const [{ serviceId = "", fallbackId, tasks }, name] of names) {
    if (!tasks || fallbackId !== undefined || !betweenTasks.has(serviceId)) continue;
    if (servers.get(name)?.size === 0) awaited.set(name, `${serviceId}/${tasks.route ?? ""}`);
  }
  return awaited;
}

function summarize(placement: Placement) {
  const { routes, backends } = placement;
  const replaceable = routes.flatMap(({ shares }) => (shares.length > 1 || shares[0]?.fallback ? shares : []));
  const sharing = new Set(replaceable.flatMap(({ backend, fallback }) => [backend, fallback]));
  return {
    ...placement,
    texts: new Map(backends.flatMap(({ own }) => (own ? [[own.name, own.text] as const] : []))),
    waiting: backends.filter(({ isWaiting }) => isWaiting).map(({ own }) => own!.name),
    guarded: new Set([...routesByKey(routes)].flatMap(([key, route]) => (route?.access ? key : []))),
    sharing: backends.filter((backend) => sharing.has(backend) && (backend.tasks ?? backend.machine)),
    byClient: backends.filter(({ isByClient }) => isByClient),
  };
}

/** @returns the pool afterwards, and the name of each of the backends */
function assignNames(backends: readonly Backend[], taken: Entries, poolSize: number): Pool & { names: Names } {
  const held = new Map([...taken].filter(([name]) => isSlot(name)).map(([slot, serviceId]) => [serviceId, slot]));
  const owners = new Map(taken);
  const names = new Map<Backend, string>();
  let next = 0;
  for (const backend of backends) {
    let name = backend.own?.name ?? held.get(backend.serviceId ?? "");
    if (name === undefined) {
      while (owners.has(slotName(next))) next++;
      name = slotName(next);
    }
    if (backend.serviceId !== undefined) owners.set(name, backend.serviceId);
    names.set(backend, name);
  }
  let size = Math.max(poolSize, 1);
  while (size <= next) size *= 2;
  return { size, owners: owners.size === taken.size ? taken : owners, names };
}

/** @param backends a line for each backend, with its name and those of its servers. Unlike lists, texts are the same when they are equal. */
function clientEntries(backends: string): Entries {
  const lists = backends.split("\n").map((line) => line.split(" "));
  return new Map(lists.flatMap(([backend = "", ...servers]) => bucketEntries(backend, servers)));
}

function addressEntries(what: string, proxies: readonly string[] = []): { entries: Entries; refusals: string[] } {
  const entries = new Map<string, string>();
  const refusals: string[] = [];
  for (const text of proxies) {
    const range = rangeOf(text);
    if (range) entries.set(formatRange(range), "trusted");
    else refusals.push(invalid(what, text));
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
