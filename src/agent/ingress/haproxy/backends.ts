/**
 * Decides which backend serves each share of a route. A share that only passes requests to the tasks of a main route uses its service's backend of
 * the pool. Any other has a backend of its own, which is named after its contents: a route can never lead to a backend that lacks its rules. This
 * module is pure.
 */
import { isIPv4 } from "node:net";
import type { HttpTarget, ProxyRoute, RouteShare } from "../../../api/generated/tswarm/v1/ingress.js";
import { type PasswordFile, RouteRules, type Upstream } from "../../../api/generated/tswarm/v1/route_rules.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { oneLine } from "../../../log/one-line.js";
import { isProtected } from "../../../model/ingress/route-protection.js";
import type { Paths } from "./paths.js";
import type { AccessContext } from "./rules/access.js";
import { backendRules } from "./rules/backend-rules.js";
import { FALLBACK_RULES } from "./rules/fallback.js";
import { RETRY_ALL } from "./rules/retry.js";
import { digest, fallbackName, type Machine, ownName, protocolOf, type TaskChoice } from "./servers.js";
import { invalid, invalidPart, isRoute, isRouteAddress } from "./values.js";

export interface Backend {
  /** The service whose requests it counts. */
  readonly serviceId: string | undefined;
  /** Its servers are tasks of that service, or the addresses of a machine. A redirect has neither. */
  readonly tasks?: TaskChoice;
  readonly machine?: Machine;
  /** The service whose tasks it has instead, in the backend for a route's fallback. */
  readonly fallbackId?: string;
  /** Absent for a backend of the pool, which gets its name later. */
  readonly own?: { readonly name: string; readonly text: string };
  readonly isByClient?: boolean;
  /** Whether it takes part in a sign-in, for which requests wait. */
  readonly isWaiting?: boolean;
}

export interface PlacedRoute extends Omit<ProxyRoute, "shares"> {
  readonly shares: readonly {
    /** A share without one is closed. */
    readonly backend: Backend | undefined;
    /** Takes the requests while no share of the route has a server. */
    readonly fallback?: Backend | undefined;
    readonly weight: number;
  }[];
  /** The same for routes that admit the same clients, and empty for one that admits all. */
  readonly access: string;
  /** The same for routes with the same rate limit, and empty for one without. */
  readonly limit?: string;
  /** Whether it only redirects, so that no task has anything at its path that it would protect. */
  readonly isRedirect?: boolean;
}

export interface Placement {
  readonly routes: readonly PlacedRoute[];
  readonly backends: readonly Backend[];
  readonly refusals: readonly string[];
}

export interface PlacementContext {
  readonly paths: Paths;
  readonly passwordFiles: readonly PasswordFile[];
  /** The digest of the host's root certificates; undefined if it has none. */
  readonly rootsDigest: string | undefined;
}

const NO_RULES = RouteRules.fromPartial({});
const CLOSED_SHARES = [{ backend: undefined, weight: 1 }];
const UNREACHABLE = "503 The machine behind this route cannot be reached";

export function placeRoutes(wanted: readonly ProxyRoute[], context: PlacementContext): Placement {
  const backends = new Map<string, Backend>();
  const refusals = new Set<string>();
  const routes: PlacedRoute[] = [];
  const choiceOf = taskChoices(wanted);
  const add = (backend: Backend): Backend =>
    getOrAdd(backends, backend.own?.name ?? `/${backend.serviceId}`, () => backend);
  for (const route of wanted) {
    const address = route.host + route.path;
    if (!isRoute(route)) {
      refusals.add(invalid("the route", address));
      // Its requests must not go to the route of a shorter path.
      if (isRouteAddress(route)) routes.push({ ...route, shares: CLOSED_SHARES, access: "closed" });
      continue;
    }
    const shares = route.shares.map((share) => {
      const found = share.rules?.closedBecause ? [] : backendsOf(share, route.path, choiceOf(share), context);
      if (typeof found === "string") refusals.add(`the route ${address} is closed: ${oneLine(found)}`);
      const all = typeof found === "string" ? [] : found.map(add);
      return { backend: all[0], fallback: all.find(({ fallbackId }) => fallbackId), weight: share.weight };
    });
    const limits = route.shares.flatMap(({ rules }) => (rules?.rateLimit ? JSON.stringify(rules.rateLimit) : []));
    const isRedirect = route.shares.every(({ rules }) => rules?.redirect && !rules.denies);
    routes.push({ ...route, shares, access: accessOf(route), limit: limits.join(), isRedirect });
  }
  return { routes, backends: [...backends.values()], refusals: [...refusals] };
}

function accessOf({ shares }: ProxyRoute): string {
  const texts = shares.map(({ rules = NO_RULES }) =>
    isProtected(rules)
      ? JSON.stringify([
          rules.closedBecause,
          rules.denies,
          rules.listenAddresses,
          rules.needsTrustedProxy,
          rules.allowed,
          rules.basicAuth,
          rules.forwardAuth,
        ])
      : "",
  );
  return [...new Set(texts)].sort().join();
}

/** Returns the machines outside of the cluster that the routes name. */
export function machinesOf(routes: readonly ProxyRoute[]): Machine[] {
  const rules = routes.flatMap(({ shares }) => shares.filter((share) => share.rules && !invalidPart(share)));
  return rules
    .flatMap(({ rules }) => [rules?.upstream, rules?.forwardAuth?.serviceId ? undefined : rules?.forwardAuth?.upstream])
    .flatMap((upstream) => (upstream ? [machineOf(upstream)] : []));
}

/** @returns the share's backend and those of its login service and its fallback, or why there can be none */
function backendsOf(share: RouteShare, path: string, tasks: TaskChoice, context: PlacementContext): Backend[] | string {
  const { serviceId, route, rules = NO_RULES } = share;
  const part = invalidPart(share);
  if (part !== undefined) return `its ${part} is not valid`;
  const login = rules.forwardAuth && loginBackend(rules.forwardAuth.serviceId, rules.forwardAuth.upstream!, context);
  const machine = rules.upstream && machineOf(rules.upstream);
  if ((machine?.isVerified || login?.machine?.isVerified) && context.rootsDigest === undefined) {
    return "the node has no root certificates; install the package ca-certificates";
  }
  const scope = digest(`${serviceId}/${route ?? ""}`);
  const access = { ...context, scope, loginBackend: login?.own?.name };
  const { lines, refusal } = backendRules(rules, rules.prefix ?? path, access);
  if (refusal !== undefined) return refusal;
  const others = [...(login ? [login] : []), ...fallbackBackends(share, path, access)];
  if (route === undefined && !machine && lines.length === 0) return [{ serviceId, tasks }, ...others];
  const servers = rules.redirect || rules.denies ? {} : machine ? { machine } : { tasks };
  const traits = { isByClient: rules.algorithm === "source-hash", isWaiting: Boolean(rules.basicAuth ?? login) };
  const backend = ownBackend(
    { serviceId, ...servers, ...traits },
    [...lines, ...(machine ? noLoop(scope) : [])],
    context,
  );
  return [backend, ...others];
}

/** It has the route's access rules, but not what prepares a request for the route's own tasks. */
function fallbackBackends({ serviceId, rules }: RouteShare, path: string, context: AccessContext): Backend[] {
  if (!rules?.fallback) return [];
  const { serviceId: fallbackId, ...target } = rules.fallback;
  const shared = { ...rules, stripsPrefix: false, requestHeaders: [], algorithm: "", retries: false };
  const text = sectionOf([...backendRules(shared, path, context).lines, ...FALLBACK_RULES]);
  const own = { name: fallbackName(JSON.stringify([serviceId, fallbackId, targetKey(target), text])), text };
  const isWaiting = Boolean(rules.basicAuth ?? rules.forwardAuth);
  return [{ serviceId, fallbackId, tasks: { target, isMain: false }, own, isWaiting }];
}

function sectionOf(lines: readonly string[]): string {
  return lines.map((line) => `  ${line}\n`).join("");
}

function loginBackend(serviceId: string, upstream: Upstream, context: PlacementContext): Backend {
  const machine = machineOf(upstream);
  const target = { port: machine.port, isH2c: false, isTls: machine.isTls };
  const backend = serviceId ? { serviceId, tasks: { target, isMain: false } } : { serviceId: undefined, machine };
  // Each question comes on a new connection, and has no body.
  return ownBackend({ ...backend, isWaiting: true }, ["http-reuse always", RETRY_ALL], context);
}

function ownBackend(backend: Backend, rules: readonly string[], context: PlacementContext): Backend {
  const { serviceId, tasks, machine } = backend;
  const text = sectionOf(machine ? [...rules, ...machineRules(machine, context)] : rules);
  const servers = machine ?? [targetKey(tasks?.target), tasks?.route, tasks?.isMain];
  return { ...backend, own: { name: ownName(JSON.stringify([serviceId, servers, text]), tasks?.target), text } };
}

function machineRules({ isVerified }: Machine, { paths, rootsDigest }: PlacementContext): string[] {
  const text = isVerified ? `${UNREACHABLE}, or its certificate is not trusted` : UNREACHABLE;
  return [
    `http-error status 503 content-type text/plain string "${text}\\n"`,
    // A server that is added at run time can only name a file that is loaded. Other roots make another backend.
    ...(isVerified ? [`default-server ca-file ${paths.roots} # ${rootsDigest}`] : []),
  ];
}

/** The machine gets the client's Host, so an upstream that names a proxy would have a request go round until no connection is left (RFC 8586). */
function noLoop(scope: string): string[] {
  const answer = 'status 508 content-type text/plain string "508 The upstream of this route leads back to it\\n"';
  return [
    `http-request return ${answer} if { req.hdr(cdn-loop) -m str tswarm-${scope} }`,
    `http-request add-header cdn-loop tswarm-${scope}`,
  ];
}

function machineOf({ url, skipsVerification }: Upstream): Machine {
  const { protocol, hostname, port } = new URL(url);
  const isTls = protocol === "https:";
  return {
    host: hostname,
    isNamed: !isIPv4(hostname),
    port: Number(port || (isTls ? 443 : 80)),
    isTls,
    isVerified: isTls && !skipsVerification,
  };
}

/** Returns a function that says which port of its service's tasks a share uses. */
function taskChoices(routes: readonly ProxyRoute[]): (share: RouteShare) => TaskChoice {
  const services = new Map<string, { targets: Set<string>; main?: string; guardedPorts: number[] }>();
  for (const { serviceId, route, target, rules } of routes.flatMap(({ shares }) => shares)) {
    if (!target) continue;
    const service = getOrAdd(services, serviceId, () => ({ targets: new Set<string>(), guardedPorts: [] }));
    service.targets.add(targetKey(target));
    if (route === undefined) service.main = targetKey(target);
    if (isProtected(rules) && !service.guardedPorts.includes(target.port)) service.guardedPorts.push(target.port);
  }
  return ({ serviceId, route, target }) => {
    const { targets, main, guardedPorts } = services.get(serviceId) ?? {};
    // The main port is that of the short form, or else the only one.
    const isMain = route === undefined || main === targetKey(target) || targets?.size === 1;
    return { target, route, isMain, guardedPorts };
  };
}

function targetKey(target: HttpTarget | undefined): string {
  return target ? `${target.port}:${protocolOf(target)}` : "";
}
