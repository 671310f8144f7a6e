/**
 * Decides which backend serves each share of a route. A share that only passes requests to the main port of its tasks uses its service's backend of
 * the pool. Any other has a backend of its own, which is named after its contents: a route can never lead to a backend that lacks its rules. This
 * module is pure.
 */
import { isIPv4 } from "node:net";
import type { HttpTarget, ProxyRoute, RouteShare } from "../../../api/generated/tswarm/v1/ingress.js";
import { type PasswordFile, RouteRules, type Upstream } from "../../../api/generated/tswarm/v1/route_rules.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { oneLine } from "../../../log/one-line.js";
import { isProtected, withTrueWeights } from "../../../model/released-proxy.js";
import type { Paths } from "./paths.js";
import { backendRules } from "./rules/backend-rules.js";
import { digest, type Machine, ownName, protocolOf, type TaskChoice } from "./servers.js";
import { invalid, invalidPart, isRoute, isRouteAddress } from "./values.js";

export interface Backend {
  /** The service whose requests it counts. */
  readonly serviceId: string | undefined;
  /** Its servers are tasks of that service, or the addresses of a machine. A redirect has neither. */
  readonly tasks?: TaskChoice;
  readonly machine?: Machine;
  /** Absent for a backend of the pool, which gets its name later. */
  readonly own?: { readonly name: string; readonly text: string };
  readonly isByClient?: boolean;
}

export interface PlacedRoute extends Omit<ProxyRoute, "shares"> {
  /** A share without a backend is closed. */
  readonly shares: readonly { readonly backend: Backend | undefined; readonly weight: number }[];
  /** Whether some clients must be kept out. */
  readonly isGuarded: boolean;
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
  const mainTargets = mainTargetsOf(wanted);
  const add = (backend: Backend): Backend =>
    getOrAdd(backends, backend.own?.name ?? `/${backend.serviceId}`, () => backend);
  for (const route of withTrueWeights(wanted)) {
    const address = route.host + route.path;
    if (!isRoute(route)) {
      refusals.add(invalid("the route", address));
      // Its requests must not go to the route of a shorter path.
      if (isRouteAddress(route)) routes.push({ ...route, shares: CLOSED_SHARES, isGuarded: true });
      continue;
    }
    const shares = route.shares.map((share) => {
      const isMain = share.route === undefined || mainTargets.get(share.serviceId) === targetKey(share.target);
      const found = share.rules?.closedBecause ? [] : backendsOf(share, route.path, isMain, context);
      if (typeof found === "string") refusals.add(`the route ${address} is closed: ${oneLine(found)}`);
      return { backend: typeof found === "string" ? undefined : found.map(add)[0], weight: share.weight };
    });
    routes.push({ ...route, shares, isGuarded: route.shares.some(({ rules }) => isProtected(rules)) });
  }
  return { routes, backends: [...backends.values()], refusals: [...refusals] };
}

/** Returns the machines outside of the cluster that the routes name. */
export function machinesOf(routes: readonly ProxyRoute[]): Machine[] {
  const rules = routes.flatMap(({ shares }) => shares.filter((share) => share.rules && !invalidPart(share)));
  return rules
    .flatMap(({ rules }) => [rules?.upstream, rules?.forwardAuth?.serviceId ? undefined : rules?.forwardAuth?.upstream])
    .flatMap((upstream) => (upstream ? [machineOf(upstream)] : []));
}

/** @returns the share's backend and that of its login service, or why there can be none */
function backendsOf(share: RouteShare, path: string, isMain: boolean, context: PlacementContext): Backend[] | string {
  const { serviceId, route, target, rules = NO_RULES } = share;
  const part = invalidPart(share);
  if (part !== undefined) return `its ${part} is not valid`;
  const login = rules.forwardAuth && loginBackend(rules.forwardAuth.serviceId, rules.forwardAuth.upstream!, context);
  const machine = rules.upstream && machineOf(rules.upstream);
  if ((machine?.isVerified || login?.machine?.isVerified) && context.rootsDigest === undefined) {
    return "the node has no root certificates: install the package ca-certificates";
  }
  const scope = digest(`${serviceId}/${route ?? ""}`);
  const { lines, refusal } = backendRules(rules, path, { ...context, scope, loginBackend: login?.own?.name });
  if (refusal !== undefined) return refusal;
  const tasks = { target, route, isMain };
  if (isMain && !machine && lines.length === 0) return [{ serviceId, tasks }];
  const servers = rules.redirect ? {} : machine ? { machine } : { tasks };
  const backend = ownBackend({ serviceId, ...servers, isByClient: rules.algorithm === "source-hash" }, lines, context);
  return login ? [backend, login] : [backend];
}

function loginBackend(serviceId: string, upstream: Upstream, context: PlacementContext): Backend {
  const machine = machineOf(upstream);
  const target = { port: machine.port, isH2c: false, isTls: machine.isTls };
  const backend = serviceId ? { serviceId, tasks: { target, isMain: false } } : { serviceId: undefined, machine };
  // Each question comes on a new connection, and has no body.
  return ownBackend(backend, ["http-reuse always"], context);
}

function ownBackend(backend: Backend, rules: readonly string[], context: PlacementContext): Backend {
  const { serviceId, tasks, machine } = backend;
  const lines = machine ? [...rules, ...machineRules(machine, context)] : rules;
  const text = lines.map((line) => `  ${line}\n`).join("");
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

function machineOf({ url, skipsVerification }: Upstream): Machine {
  const { protocol, hostname, port } = new URL(url);
  const isTls = protocol === "https:";
  return {
    ...{ host: hostname, isNamed: !isIPv4(hostname), port: Number(port || (isTls ? 443 : 80)) },
    ...{ isTls, isVerified: isTls && !skipsVerification },
  };
}

/** The main port of a service's tasks is that of its short form, or else the only one that its routes name. */
function mainTargetsOf(routes: readonly ProxyRoute[]): Map<string, string | undefined> {
  const shares = routes.flatMap((route) => route.shares).filter(({ target }) => target);
  const main = new Map<string, string | undefined>();
  for (const { serviceId, target } of shares) {
    const key = targetKey(target);
    main.set(serviceId, main.has(serviceId) && main.get(serviceId) !== key ? undefined : key);
  }
  for (const { serviceId, route, target } of shares) if (route === undefined) main.set(serviceId, targetKey(target));
  return main;
}

function targetKey(target: HttpTarget | undefined): string {
  return target ? `${target.port}:${protocolOf(target)}` : "";
}
