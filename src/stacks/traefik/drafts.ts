/** Turns a router of Traefik into routes, one for each host and path, without regard to other routers. */
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { HTTP_LABEL_PREFIX, HttpLabelError, parseHost, parseHttpRouting, parsePath } from "../../model/http-routes.js";
import {
  entranceOf,
  findParts,
  type Pair,
  type Part,
  readBoolean,
  type Source,
  TEMPLATE_OPTION,
  type TraefikConfig,
} from "../../model/traefik/config.js";
import { ACCESS_KEYS, type Middleware, policyName } from "../../model/traefik/middlewares.js";
import { covers, type Match, readRule } from "../../model/traefik/rule.js";
import type { Destinations } from "./destinations.js";
import type { KeptVariables } from "./kept-variables.js";
import { addSettings, type Closure, orderFaults, type Policies, type Policy } from "./policies.js";
import { locationOf } from "./redirects.js";

export interface Draft {
  readonly router: Part;
  /** The service whose labels get the route; undefined where there is none. */
  readonly owner: Source | undefined;
  /** With the variables filled in, for comparisons. The host is empty where the rule has none that a route can have. */
  readonly host: string;
  readonly path: string;
  /** The keys of the route, with the settings of its policies. */
  readonly keys: Map<string, string>;
  readonly policies: readonly Policy[];
  readonly closures: Closure[];
  /** What has no equivalent, and does not close the route. */
  readonly missing: readonly string[];
  readonly remarks: string[];
  readonly priority: number;
  readonly isPlain: boolean;
  readonly redirectsToHttps: boolean;
}

export interface Context {
  readonly config: TraefikConfig;
  readonly policies: Policies;
  readonly destinations: Destinations;
  readonly variables: KeptVariables;
  /** Whether constraints divide the services among several instances, of which one often serves only a private network. */
  readonly hasSeveralTraefiks: boolean;
}

const ROUTER_KEYS = /^(?:rule|rulesyntax|entrypoints|middlewares|service|priority|tls(?:\..*)?|observability\..*)$/;

const MAY_BE_PRIVATE = "its Traefik may serve only a private network, but every proxy serves every route";

/** Recognizes a label such as traefik.constraint-label=internal. */
function isForPrivateTraefik([key, value]: Pair): boolean {
  return !/^(?:http|tcp|udp|docker|swarm)\./i.test(key) && /internal|private/i.test(key + value);
}

export function restricts({ keys, closures }: Draft): boolean {
  return ACCESS_KEYS.some((key) => keys.has(key)) || closures.some((one) => one.restricts);
}

export function draftsOf(context: Context, router: Part): readonly Draft[] {
  const { config, variables } = context;
  const entrance = entranceOf(config, router);
  const policies = entrance.middlewares.map((name) => context.policies.of(name));
  const members = policies.flatMap((policy) => policy.members);
  const destination = context.destinations.of(router);
  const settings = new Map<string, string>();
  const clashes = policies.flatMap((policy) => addSettings(settings, policy.settings));
  const closure = (text: string, restricts = true): Closure => ({
    name: policyName(variables.named(router.name)),
    text,
    restricts,
  });
  const enable = router.source.pairs.find(([key]) => key.toLowerCase() === "enable")?.[1] ?? "true";
  const unknown = [...router.options.keys()].filter((key) => !ROUTER_KEYS.test(key));
  const faults = [
    ...clashes.map((key) => `its middlewares need ${key} twice`),
    ...(entrance.kind === "other"
      ? [`its entry point ${router.options.get("entrypoints")} may not be public, as ports 80 and 443 are`]
      : []),
    ...(readBoolean(enable) ? [] : [`traefik.enable is ${enable}`]),
    ...(context.hasSeveralTraefiks || router.source.pairs.some(isForPrivateTraefik) ? [MAY_BE_PRIVATE] : []),
    ...unknown.map((key) => (key === TEMPLATE_OPTION ? "it has a Go template" : `its option ${key} has no equivalent`)),
    ...destination.faults,
    ...orderFaults(members),
    ...(entrance.kind === "https" ? clientCertificateFaults(config, router, entrance.tlsOptions) : []),
  ];
  const rule = router.options.get("rule") ?? "";
  const matches = sitesOf(readRule(rule) ?? [{ others: [] }], variables);
  const redirects = matches.map((match) => redirectOf(members, match, entrance.kind === "http"));
  return matches.map(({ host = "", path = "/", clients, others }, at) => {
    const keys = new Map([["host", host], ["path", path], ...destination.keys, ...settings]);
    const closures = [...policies.flatMap((policy) => policy.closures), ...faults.map((text) => closure(text))];
    closures.push(...others.map((text) => closure(`its rule has ${text}, which no route can express`, false)));
    const site = { host: variables.filled(host), path: variables.sample("path", path).replace(/(?<=.)\/$/, "") };
    if (clients && addSettings(keys, new Map([["allow", clients.join(",")]])).length > 0) {
      closures.push(closure("its rule and a middleware both list addresses"));
    }
    const stripped = members.flatMap((one) => one.strippedPrefixes ?? []);
    const prefixes = stripped.map((prefix) => variables.sample("path", prefix).replace(/\/$/, ""));
    if (prefixes.includes(site.path)) keys.set("strip-prefix", "true");
    else if (prefixes.some((prefix) => site.path.startsWith(prefix) || covers(site, { ...site, path: prefix }))) {
      closures.push(closure("it strips a prefix that is not its path"));
    }
    const redirect = redirects[at];
    // A pattern that fits none of the tried URLs is for some path below them.
    if (!redirect || (members.some((one) => one.redirect) && !redirects.some((one) => one?.size))) {
      closures.push(closure("its redirect does more than replace the host and the path prefix"));
    }
    for (const [key, value] of redirect ?? []) keys.set(key, value);
    for (const key of ["port", "upstream", "redirect", "allow"]) {
      if (!keys.has(key) || takes(key, variables.sample(key, keys.get(key)!))) continue;
      closures.push(closure(`a route cannot have its ${key}`));
      for (const one of [key, ...(DEPENDENT_KEYS[key] ?? [])]) keys.delete(one);
    }
    if (!["port", "upstream", "redirect"].some((key) => keys.has(key))) {
      keys.set("port", "80");
      if (destination.faults.length === 0) closures.push(closure("no port was found for it, and 80 is a guess"));
    }
    return {
      ...{ router, owner: destination.owner, ...site, keys, policies, closures, missing: destination.missing },
      remarks: [...destination.remarks, ...policies.flatMap((policy) => policy.remarks)],
      priority: Number(router.options.get("priority")) || variables.filled(rule).length,
      isPlain: entrance.kind === "http",
      redirectsToHttps: entrance.redirects || members.some((one) => one.redirectsToHttps),
    };
  });
}

const DEPENDENT_KEYS: Readonly<Record<string, readonly string[]>> = {
  port: ["protocol"],
  upstream: ["upstream-verify"],
  redirect: ["redirect-status"],
};

function takes(key: string, value: string): boolean {
  const keys = { host: "a.invalid", ...(key !== "upstream" && { port: "1" }), [key]: value };
  const labels = Object.fromEntries(Object.entries(keys).map(([name, text]) => [HTTP_LABEL_PREFIX + name, text]));
  return attempt(() => parseHttpRouting(labels), HttpLabelError) !== undefined;
}

/** Makes hosts and paths those that a route can have, and joins the lists of clients of one site. */
function sitesOf(matches: readonly Match[], variables: KeptVariables): readonly Match[] {
  const fits = (key: string, parse: (text: string) => string, text: string) =>
    attempt(() => variables.sample(key, text).split(",").map(parse), HttpLabelError) !== undefined;
  const sites = new Map<string, Match>();
  for (const { host = "", path: written = "/", clients, others } of matches) {
    let path = written;
    while (path !== "/" && (path.includes(",") || !fits("path", (text) => parsePath(text), path))) {
      path = path.replace(/[^/]*\/?$/, "") || "/";
    }
    const match: Match = {
      ...(!host.includes(",") && fits("host", (text) => parseHost(text), host) && { host }),
      path,
      others: path === written ? others : [...others, `the path ${written}`],
    };
    const id = JSON.stringify([match, clients === undefined]);
    const before = getOrAdd(sites, id, () => match).clients ?? [];
    if (clients) sites.set(id, { ...match, clients: [...before, ...clients] });
  }
  return [...sites.values()];
}

/** @returns the keys of the redirect, if any; undefined if no route can do the same */
function redirectOf(
  members: readonly Middleware[],
  { host, path = "/" }: Match,
  isPlain: boolean,
): ReadonlyMap<string, string> | undefined {
  for (const { redirect } of members) {
    const location = redirect
      ? locationOf(redirect, `${isPlain ? "http" : "https"}://${host}${path.replace(/\/$/, "")}`)
      : "";
    if (location === undefined) return undefined;
    if (location !== "")
      return new Map([["redirect", location], ...(redirect?.isPermanent ? [] : [["redirect-status", "307"] as const])]);
  }
  return new Map();
}

function clientCertificateFaults(config: TraefikConfig, { source }: Part, names: readonly string[]): readonly string[] {
  return (names.length > 0 ? names : ["default"]).flatMap((name) => {
    const parts = findParts(config, "tls.options", name, source.isFile || name === "default");
    if (parts.length === 0 && !name.startsWith("default"))
      return `its TLS options ${name} were not found, and may ask for client certificates`;
    if (parts.some(({ options }) => options.has(TEMPLATE_OPTION))) return `its TLS options ${name} have a Go template`;
    const asks = parts.some(({ options }) => [...options.keys()].some((key) => key.startsWith("clientauth")));
    return asks ? `its TLS options ${name} ask for client certificates, which the proxy cannot do` : [];
  });
}
