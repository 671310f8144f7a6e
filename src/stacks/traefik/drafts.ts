/** Turns a router of Traefik into routes, one for each entry point, host and path, without regard to other routers. */
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import {
  HTTP_LABEL_PREFIX,
  HttpLabelError,
  parseHost,
  parseHttpRouting,
  parsePath,
} from "../../model/ingress/http-routes.js";
import {
  findParts,
  listOf,
  type Part,
  type Source,
  TEMPLATE_OPTION,
  type TraefikConfig,
} from "../../model/traefik/config.js";
import { policyName } from "../../model/traefik/middlewares.js";
import { covers, type Match, type PathTest, readRule } from "../../model/traefik/rule.js";
import type { Admission } from "./admission.js";
import type { Destinations } from "./destinations.js";
import type { EntryPoints, Listener } from "./entry-points.js";
import type { KeptVariables } from "./kept-variables.js";
import { addSettings, type ClosedReason, orderFaults, type Policies, type Policy } from "./policies.js";
import { losesRedirect, redirectOf, withRedirectPaths } from "./redirects.js";

export interface Draft {
  readonly router: Part;
  /** The service whose labels get the route; undefined where there is none. */
  readonly owner: Source | undefined;
  /** With the variables filled in, for comparisons. The host is empty where the rule has none that a route can have. */
  readonly host: string;
  readonly hostPattern: string | undefined;
  /** Unless it is exact, it stands for all paths that start so. */
  readonly path: string;
  readonly isExact: boolean;
  /** The paths that it does not take, also with their variables. */
  readonly excluded: readonly (PathTest & { readonly written: string })[];
  /** What else chooses its requests: the addresses of clients, or something that no route can express. */
  readonly condition: "clients" | "other" | undefined;
  /** Whether its key allow comes from the rule. */
  readonly isForClients: boolean;
  readonly isUnread: boolean;
  readonly listener: Listener;
  /** The keys of the route, with the settings of its policies. */
  readonly keys: Map<string, string>;
  readonly policies: readonly Policy[];
  readonly closedReasons: ClosedReason[];
  /** What has no equivalent, and does not close the route. */
  readonly missing: readonly string[];
  readonly remarks: string[];
  /** By default it is the length of the rule, which is not known where that has variables without a value. */
  readonly priority: { readonly least: number; readonly most: number; readonly variables: string };
  readonly redirectsToHttps: boolean;
}

export interface Context {
  readonly config: TraefikConfig;
  readonly policies: Policies;
  readonly destinations: Destinations;
  readonly variables: KeptVariables;
  readonly entryPoints: EntryPoints;
  readonly admissions: ReadonlyMap<Source, Admission>;
  /** The routers that several services or files define differently. */
  readonly clashing: ReadonlySet<Part>;
}

/** Names what closes all routes while Traefik's own settings are not known. */
export const DOUBT = "traefik-settings";
/** That of a label in a host name. */
const MAX_VALUE_LENGTH = 63;
const ROUTER_KEYS = /^(?:rule|rulesyntax|entrypoints|middlewares|service|priority|tls(?:\..*)?|observability\..*)$/;

/** Leads to the dashboard and the like, or to nothing. */
export function isInternal({ options }: Part): boolean {
  return options.get("service")?.endsWith("@internal") === true;
}

export function draftsOf(context: Context, router: Part): readonly Draft[] {
  return context.entryPoints.of(router).flatMap((listener) => draftsAt(context, router, listener));
}

function draftsAt(context: Context, router: Part, listener: Listener): readonly Draft[] {
  const { config, variables } = context;
  const { options, source } = router;
  const inFile = (name: string) => (source.isFile && !name.includes("@") ? `${name}@file` : name);
  const names = [
    ...listOf(listener.options.get("http.middlewares")),
    ...listOf(options.get("middlewares")).map(inFile),
  ];
  const policies = [...new Set(names)].map((name) => context.policies.of(name));
  const members = policies.flatMap((policy) => policy.members);
  const destination = context.destinations.of(router);
  const settings = new Map<string, string>();
  const clashes = policies.flatMap((policy) => addSettings(settings, policy.settings));
  const closedReason = (text: string, restricts = true): ClosedReason => ({
    name: policyName(variables.named(router.name)),
    text,
    restricts,
  });
  const isRedirected =
    listener.options.has("http.redirections.entrypoint.to") || members.some((one) => one.redirectsToHttps);
  const tlsOptions = listOf(options.get("tls.options") ?? listener.options.get("http.tls.options"));
  const { doubt } = context.entryPoints;
  const unknown = [...router.options.keys()].filter((key) => !ROUTER_KEYS.test(key));
  const faults = [
    ...clashes.map((key) => `its middlewares need ${key} twice`),
    ...(listener.fault ? [listener.fault] : []),
    ...context.admissions.get(source)!.faults,
    ...(context.clashing.has(router) ? ["another router has the same name, so Traefik may serve neither"] : []),
    ...(listener.isPlain && isRedirected ? ["it redirects to HTTPS, but no router for HTTPS was found"] : []),
    ...unknown.map((key) => (key === TEMPLATE_OPTION ? "it has a Go template" : `its option ${key} has no equivalent`)),
    ...destination.faults,
    ...orderFaults(members),
  ];
  const tlsFaults = listener.isPlain ? [] : clientCertificateFaults(config, router, tlsOptions);
  const rule = router.options.get("rule") ?? "";
  const read = readRule(rule);
  const sites = sitesOf(read ?? [{ others: ["a mistake"] }], variables);
  const matches = withRedirectPaths(sites, members, listener.isPlain);
  const isRedirectLost = losesRedirect(members, matches, listener.isPlain);
  const redirects = matches.map((match) => redirectOf(members, match, listener.isPlain));
  return matches.map(
    ({ host = "", hostPattern, path = "/", isExact = false, excluded = [], clients, others }, at): Draft => {
      const keys = new Map([["host", host], ["path", path], ...destination.keys, ...settings]);
      const closedReasons = [
        ...policies.flatMap((policy) => policy.closedReasons),
        ...faults.map((text) => closedReason(text)),
        ...tlsFaults.map((fault) => ({ ...closedReason(fault.text), ...fault })),
      ];
      closedReasons.push(
        ...others.map((text) => closedReason(`its rule has ${text}, which no route can express`, false)),
      );
      if (doubt) closedReasons.push({ name: DOUBT, text: doubt, restricts: true, lacksFile: true });
      const site = { host: variables.filled(host), path: variables.sample("path", path).replace(/(?<=.)\/$/, "") };
      if (clients && addSettings(keys, new Map([["allow", clients.join(",")]])).length > 0) {
        closedReasons.push(
          closedReason(
            "both its rule and a middleware restrict the client IP addresses, and the two lists cannot be combined automatically",
          ),
        );
      }
      const redirect = redirects[at];
      const stripped = redirect?.size ? [] : members.flatMap((one) => one.strippedPrefixes ?? []);
      const prefixes = stripped.map((prefix) => variables.sample("path", prefix).replace(/\/$/, ""));
      if (prefixes.includes(site.path)) keys.set("strip-prefix", "true");
      else if (prefixes.some((prefix) => site.path.startsWith(prefix) || covers(site, { ...site, path: prefix }))) {
        closedReasons.push(
          closedReason(
            "its stripPrefix middleware removes a prefix other than the router's path, which a tswarm route cannot do",
          ),
        );
      }
      if (!redirect || isRedirectLost) {
        closedReasons.push(closedReason("its redirect does more than replace the host and the path prefix"));
      }
      for (const [key, value] of redirect ?? []) keys.set(key, value);
      for (const key of ["port", "upstream", "redirect", "allow"]) {
        if (!keys.has(key) || takes(key, variables.sample(key, keys.get(key)!))) continue;
        closedReasons.push(closedReason(`a route cannot have its ${key}`));
        for (const one of [key, ...(DEPENDENT_KEYS[key] ?? [])]) keys.delete(one);
      }
      // Nothing here does what Traefik's own services do, and no other route may get their requests.
      const isDenied =
        isInternal(router) &&
        !keys.has("redirect") &&
        (options.get("service") !== "noop@internal" || !members.some((one) => one.redirect));
      if (isDenied) keys.set("deny", "true");
      else if (!["port", "upstream", "redirect"].some((key) => keys.has(key))) {
        keys.set("port", "80");
        closedReasons.push(
          closedReason("the port of its service was not found, so port 80 is only a guess; check the port"),
        );
      }
      return {
        router,
        owner: destination.owner,
        keys,
        policies,
        missing: destination.missing,
        listener,
        host: site.host,
        path: variables.sample("path", path),
        isExact,
        closedReasons: isDenied ? [] : closedReasons,
        hostPattern: hostPattern && variables.filled(hostPattern),
        excluded: excluded.map((one) => ({ ...one, path: variables.sample("path", one.path), written: one.path })),
        condition: others.length > 0 ? "other" : clients && "clients",
        isForClients: clients !== undefined && !settings.has("allow"),
        isUnread: !read,
        remarks: [...destination.remarks],
        priority: priorityOf(router, variables),
        redirectsToHttps: isRedirected,
      };
    },
  );
}

function priorityOf({ options }: Part, variables: KeptVariables): Draft["priority"] {
  const given = Number(options.get("priority") ?? 0);
  if (Number.isNaN(given)) return { least: -Infinity, most: Infinity, variables: options.get("priority")! };
  if (given !== 0) return { least: given, most: given, variables: "" };
  const rule = variables.filled(options.get("rule") ?? "");
  const unknown = variables.wordsIn(rule);
  const least = Buffer.byteLength(rule) - unknown.join("").length;
  return { least, most: least + unknown.length * MAX_VALUE_LENGTH, variables: unknown.sort().join() };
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
  const isPath = (path: string) => !path.includes(",") && fits("path", (text) => parsePath(text), path);
  for (const { host, hostPattern, path: written = "/", isExact = false, excluded = [], clients, others } of matches) {
    let path = written;
    while (path !== "/" && !isPath(path)) path = path.replace(/[^/]*\/?$/, "") || "/";
    const isHost = host !== undefined && !host.includes(",") && fits("host", (text) => parseHost(text), host);
    const pattern = hostPattern ?? (host === undefined || isHost ? undefined : `^${host.replace(/\W/g, "\\$&")}$`);
    const odd = [
      ...(path === written ? [] : [written]),
      ...excluded.map((one) => one.path).filter((one) => !isPath(one)),
    ];
    const match: Match = {
      ...(isHost && { host }),
      ...(pattern !== undefined && { hostPattern: pattern }),
      path,
      isExact: isExact && path === written,
      excluded: excluded.filter((one) => isPath(one.path)),
      others: [...others, ...odd.map((one) => `the path ${one}`)],
    };
    const id = JSON.stringify([match, clients === undefined]);
    const before = getOrAdd(sites, id, () => match).clients ?? [];
    if (clients) sites.set(id, { ...match, clients: [...before, ...clients] });
  }
  return [...sites.values()];
}

function clientCertificateFaults(config: TraefikConfig, { source }: Part, names: readonly string[]) {
  return (names.length > 0 ? names : ["default"]).flatMap((name): Pick<ClosedReason, "text" | "lacksFile"> | [] => {
    const parts = findParts(config, "tls.options", name, source.isFile || name === "default");
    if (parts.length === 0 && !name.startsWith("default"))
      return { text: `its TLS options ${name} were not found, and may ask for client certificates`, lacksFile: true };
    if (parts.some(({ options }) => options.has(TEMPLATE_OPTION)))
      return { text: `its TLS options ${name} contain a Go template, which tsctl cannot evaluate` };
    const asks = parts.some(({ options }) => [...options.keys()].some((key) => key.startsWith("clientauth")));
    return asks ? { text: `its TLS options ${name} ask for client certificates, which the HTTPS proxy cannot do` } : [];
  });
}
