/** Computes what the proxies do with the requests of a service's routes, from its labels, the policies, and the secrets and services that those name. The module is pure. */

import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { RouteClosure } from "../../../api/generated/tswarm/v1/ingress.js";
import { type ForwardAuth, type PasswordFile, RouteRules } from "../../../api/generated/tswarm/v1/route_rules.js";
import { DEFAULT_POLICY } from "../../../model/ingress/http-labels.js";
import { type HttpRoute, type HttpRouting, serviceRouting } from "../../../model/ingress/http-routes.js";
import {
  combinationProblem,
  corsOf,
  type HttpSettings,
  NONE,
  requestHeadersOf,
  responseHeadersOf,
  settingOf,
} from "../../../model/ingress/http-settings.js";
import { passwordFileProblem } from "../../../model/ingress/password-file.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { algorithmOf } from "../../../model/network/load-balancing.js";
import { allowedIn, rehearsalRefusal } from "../../../model/rehearsal.js";
import { nameKey, type StoreReader } from "../../../store/tables.js";
import { rehearsalId } from "../../state-restore.js";
import { POLICIES } from "./policy-records.js";
import { secretNamed } from "./route-secrets.js";
import { ingressSettings } from "./settings.js";

/** What Authelia, authentik and oauth2-proxy tell about a user. */
const IDENTITY_HEADERS = [
  "remote-user",
  "remote-groups",
  "remote-email",
  "remote-name",
  "x-authentik-*",
  "x-auth-request-*",
];
/** A login service may set these, but on a route without one they are the client's own credentials. */
const CREDENTIAL_HEADERS = ["authorization", "cookie"];
const NONE_TRUSTED =
  "trusted-proxies-only would admit nobody, since no proxy is trusted; " +
  'to trust a proxy, run "tsctl ingress enable --trusted-proxy PREFIX"';
const NO_RULES = JSON.stringify(RouteRules.create());

export interface ResolvedRoute {
  readonly route: HttpRoute;
  /** Undefined for a route that only passes requests on. */
  readonly rules: RouteRules | undefined;
  readonly passwordFile?: PasswordFile | undefined;
  /** Whether the route's list of clients names all addresses. Its rules then have no list. */
  readonly listsEverybody?: boolean;
  /** Whether the route is closed only because its login service is not deployed, which the same deployment may do next. */
  readonly awaitsService?: boolean;
  /** Set when the route is closed for lack of a policy or a secret. */
  readonly closure?: RouteClosure | undefined;
}

/** Why a route has to be closed. */
class Closed extends Error {
  constructor(
    message: string,
    readonly awaitsService = false,
    readonly closure?: RouteClosure,
  ) {
    super(message);
  }
}

function lacking(text: string, command: string): Closed {
  const closedBecause = `${text}: create it with "${command}"`;
  return new Closed(closedBecause, false, { closedBecause, text, command });
}

export function resolveRoutes(
  read: StoreReader,
  { spec }: Pick<Service, "spec">,
  routing: HttpRouting,
): readonly ResolvedRoute[] {
  const algorithm = algorithmOf(spec);
  const resolved = routing.routes.map((route): ResolvedRoute & { rules: RouteRules } => {
    if (route.hosts.length === 0) return { route, rules: RouteRules.create() };
    try {
      const { rules, ...more } = rulesOf(read, layersOf(read, route, spec?.annotations?.labels[STACK_LABEL]));
      const { redirect, upstream, stripsPrefix = false } = route;
      if (!(route.target ?? redirect ?? upstream ?? rules.denies))
        throw new Closed(
          "the route has no port to send requests to, and a policy overrides its deny setting; give the route a port",
        );
      if (upstream || rules.forwardAuth?.serviceId === "") checkWayOut(read, spec);
      const isBalanced = algorithm !== "round-robin" && !redirect && !upstream;
      return {
        route,
        ...more,
        rules: { ...rules, redirect, upstream, stripsPrefix, algorithm: isBalanced ? algorithm : "" },
      };
    } catch (error) {
      if (!(error instanceof Closed)) throw error;
      return { route, rules: closedRules(error.message), awaitsService: error.awaitsService, closure: error.closure };
    }
  });
  // An application believes these headers on all of its paths, so no route may let a client's through.
  const everywhere = resolved
    .flatMap(({ rules }) => (rules.closedBecause ? IDENTITY_HEADERS : rules.identityHeaders))
    .filter((name) => !CREDENTIAL_HEADERS.includes(name));
  return resolved.map((one) => {
    const rules = { ...one.rules, identityHeaders: [...new Set([...one.rules.identityHeaders, ...everywhere])].sort() };
    return { ...one, rules: JSON.stringify(rules) === NO_RULES ? undefined : rules };
  });
}

/** @throws Closed in a rehearsal, where a machine outside of the cluster is one of production */
function checkWayOut(read: StoreReader, spec: Service["spec"]): void {
  const id = rehearsalId(read);
  if (id === undefined || allowedIn(spec?.annotations) === id) return;
  throw new Closed(rehearsalRefusal("requests to a machine outside", id));
}

export function closedRules(closedBecause: string): RouteRules {
  return RouteRules.fromPartial({ closedBecause });
}

/** Returns what would close the routes that use these settings. A login service that is not deployed yet is left out. */
export function settingsProblem(read: StoreReader, settings: HttpSettings): string | undefined {
  try {
    rulesOf(read, [{ settings, stack: undefined }]);
    return undefined;
  } catch (error) {
    if (!(error instanceof Closed)) throw error;
    return error.awaitsService ? undefined : error.message;
  }
}

interface Layer {
  readonly settings: HttpSettings;
  /** The stack whose secrets and services it names by their short names. A policy has none, so no stack can put its own in their place. */
  readonly stack: string | undefined;
}

function layersOf(read: StoreReader, { layers }: HttpRoute, stack: string | undefined): readonly Layer[] {
  const last = layers.lastIndexOf(NONE);
  const kept = layers.filter((layer, at) => typeof layer !== "string" || at > last);
  const hasDefault = last < 0 && POLICIES.get(read, DEFAULT_POLICY) !== undefined;
  return [...(hasDefault ? [DEFAULT_POLICY] : []), ...kept].map((layer) => {
    if (typeof layer !== "string") return { settings: layer, stack };
    const policy = POLICIES.get(read, layer);
    if (policy) return { settings: policy.settings, stack: undefined };
    throw lacking(`there is no policy ${layer}`, `tsctl ingress policy set ${layer} KEY=VALUE`);
  });
}

function rulesOf(
  read: StoreReader,
  layers: readonly Layer[],
): Pick<ResolvedRoute, "passwordFile" | "listsEverybody"> & { rules: RouteRules } {
  const settings: HttpSettings = Object.assign({}, ...layers.map((layer) => layer.settings));
  const problem = combinationProblem(settings);
  if (problem) throw new Closed(problem);
  const needsTrustedProxy = settingOf(settings, "trusted-proxies-only") || undefined;
  if (needsTrustedProxy && ingressSettings(read).trustedProxies.length === 0) throw new Closed(NONE_TRUSTED);
  const stackOf = (key: string) => layers.findLast((layer) => key in layer.settings)?.stack;
  const secret = settingOf(settings, "basic-auth");
  const login = settingOf(settings, "forward-auth");
  const passwordFile = secret === undefined ? undefined : passwordFileOf(read, secret, stackOf("basic-auth"));
  const copied = login ? [...IDENTITY_HEADERS, ...(settingOf(settings, "forward-auth-headers") ?? [])] : [];
  const rules = RouteRules.fromPartial({
    listenAddresses: settingOf(settings, "listen"),
    allowed: settingOf(settings, "allow"),
    denies: settingOf(settings, "deny") || undefined,
    needsTrustedProxy,
    rateLimit: settingOf(settings, "rate-limit"),
    cors: corsOf(settings),
    identityHeaders: passwordFile ? [...copied, "remote-user"] : copied,
    basicAuth: passwordFile && { secretId: passwordFile.secretId },
    forwardAuth: login && forwardAuthOf(read, login, stackOf("forward-auth")),
    requestHeaders: requestHeadersOf(settings),
    responseHeaders: responseHeadersOf(settings),
    hsts: settingOf(settings, "hsts"),
    compresses: settingOf(settings, "compress"),
    retries: settingOf(settings, "retry") || undefined,
  });
  return { rules, passwordFile, listsEverybody: (settings.allow ?? NONE) !== NONE && rules.allowed.length === 0 };
}

function passwordFileOf(read: StoreReader, name: string, stack: string | undefined): PasswordFile {
  const secret = secretNamed(read, name, stack);
  if (!secret) throw lacking(`there is no secret ${name}`, `htpasswd -nB USER | tsctl secret create ${name} -`);
  const { annotations, data = new Uint8Array(), driver, templating } = secret.spec ?? {};
  const text = Buffer.from(data).toString();
  const problem =
    driver?.name || templating?.name
      ? "the HTTPS proxy cannot use a secret that has a driver or is a template; use a plain secret, created without a secret driver or --template-driver"
      : passwordFileProblem(text);
  if (problem) throw new Closed(`secret ${annotations?.name}: ${problem}`);
  return { secretId: secret.id, text };
}

function forwardAuthOf(read: StoreReader, url: URL, stack: string | undefined): ForwardAuth {
  const upstream = { url: url.href, skipsVerification: false };
  if (url.hostname.includes(".")) return { upstream, serviceId: "" };
  const names = stack ? [`${stack}_${url.hostname}`, url.hostname] : [url.hostname];
  const [service] = names.flatMap((name) => read.find("service", "name", nameKey(name)));
  const port = Number(url.port) || (url.protocol === "https:" ? 443 : 80);
  // A port that is only checked must not be opened to the proxies by the label of another service.
  const routes = serviceRouting(service?.spec)?.routes.filter(({ hosts, check }) => hosts.length > 0 || !check);
  const target = routes?.find((route) => route.target?.port === port)?.target;
  if (!service || !target) {
    throw new Closed(
      `no service ${url.hostname} has a route to port ${port}; ` +
        "deploy the login service with such a route, or correct forward-auth",
      true,
    );
  }
  const scheme = target.isTls ? "https:" : "http:";
  if (url.protocol !== scheme)
    throw new Closed(
      `the route of service ${url.hostname} does not use the protocol of the forward-auth URL; begin the URL of forward-auth with ${scheme}//`,
    );
  return { upstream, serviceId: service.id };
}
