/**
 * Many applications answer "/admin.json" as they answer "/admin". So the access rules of a path also apply to that path with a suffix, while its
 * requests go where they would go without them. The module is pure.
 */
import { isDeepStrictEqual } from "node:util";
import type { ProxyRoute, RouteShare } from "../../api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";
import { includes, rangeOf } from "../network/address.js";
import { barePath, hostAndWildcard, markedPath, matchOf, routeOfRequest } from "./route-paths.js";
import { isProtected } from "./route-protection.js";

const MAX_PATH_LENGTH = 255;
/** The added routes repeat the rules of others, and a proxy's config has to fit a message. */
const MAX_RULES_BYTES = 512 * 1024;
const TOO_LARGE = RouteRules.fromPartial({ closedBecause: "the settings of all routes are too large" });

/** Whether a route's path can have a suffix that the route itself does not match. */
export function takesSuffix(path: string): boolean {
  return matchOf(path) !== "starts-with" && !barePath(path).endsWith("/") && barePath(path).length < MAX_PATH_LENGTH;
}

/** Returns "/admin.*" for "/admin". */
export function suffixesOf(path: string): string {
  return markedPath(`${barePath(path)}.`, "starts-with");
}

/**
 * Adds a route such as "/admin.*" for each protected one.
 * @param coversSuffixes whether a service's access rules for a route apply to suffixes
 */
export function withSuffixRoutes(
  routes: readonly ProxyRoute[],
  coversSuffixes: (serviceId: string, name: string) => boolean,
): readonly ProxyRoute[] {
  const byHost = Map.groupBy(routes, ({ host }) => host);
  const added = new Map<string, ProxyRoute>();
  let bytes = 0;
  for (const { host, path, shares, isPlain } of routes.filter((route) => takesSuffix(route.path))) {
    const guard = shares.find(({ serviceId, rules }) => guardsContent(rules) && coversSuffixes(serviceId, host + path));
    if (!guard) continue;
    const stem = `${barePath(path)}.`;
    const suffixed = suffixesOf(path);
    const near = [...new Set(hostAndWildcard(host))].flatMap((name) => byHost.get(name) ?? []);
    // No route has this sign in its path. A route that names the suffixes itself has its own rules.
    const serving = added.get(host + suffixed) ?? routeOfRequest(near, host, `${stem}%`);
    if (!serving || (!added.has(host + suffixed) && serving.path === suffixed)) continue;
    const guarded = serving.shares.map((share) => ({ ...share, rules: rulesOf(share, serving.path, guard) }));
    if (guarded.every(({ rules }, at) => isSameAccess(rules, serving.shares[at]!.rules))) continue;
    for (const { rules } of guarded) bytes += RouteRules.encode(rules).finish().length;
    const sent = bytes > MAX_RULES_BYTES ? guarded.map((share) => ({ ...share, rules: TOO_LARGE })) : guarded;
    added.set(host + suffixed, { host, path: suffixed, shares: sent, isPlain });
    // A route of the host comes before all routes of its wildcard, which have to keep their requests.
    for (const other of serving.host === host ? [] : near.filter((one) => one.path.startsWith(stem))) {
      const isOwn = near.some((one) => one.host === host && one.path === other.path);
      if (!isOwn) added.set(host + other.path, { ...other, host });
    }
  }
  return [...routes, ...added.values()];
}

/** No task has anything at the path of a redirect. */
function guardsContent(rules: RouteRules | undefined): boolean {
  return isProtected(rules) && (!rules?.redirect || rules.denies === true);
}

function isSameAccess(rules: RouteRules, before: RouteRules = RouteRules.create()): boolean {
  const keys = [
    "closedBecause",
    "denies",
    "listenAddresses",
    "needsTrustedProxy",
    "allowed",
    "basicAuth",
    "forwardAuth",
  ] as const;
  return keys.every((key) => isDeepStrictEqual(rules[key], before[key]));
}

/** Returns the rules of a share with the access rules of `guard` added. @param path that of the share's route */
function rulesOf(
  { serviceId, rules: own = RouteRules.create() }: RouteShare,
  path: string,
  guard: RouteShare,
): RouteRules {
  const rules: RouteRules = { ...own, ...((own.stripsPrefix || own.redirect) && { prefix: own.prefix ?? path }) };
  if (own.redirect || own.denies || own.closedBecause) return rules;
  const strict = guard.rules!;
  const allowed = commonRanges(own.allowed, strict.allowed);
  const listenAddresses = commonRanges(own.listenAddresses, strict.listenAddresses);
  // A request has one password. The users of another service must not get past this one's.
  const [first, second] = guard.serviceId === serviceId ? [strict, own] : [own, strict];
  return {
    ...rules,
    closedBecause: strict.closedBecause,
    denies: strict.denies || !allowed || !listenAddresses || undefined,
    allowed: allowed ?? [],
    listenAddresses: listenAddresses ?? [],
    needsTrustedProxy: own.needsTrustedProxy || strict.needsTrustedProxy,
    basicAuth: first.basicAuth ?? second.basicAuth,
    forwardAuth: first.forwardAuth ?? second.forwardAuth,
    identityHeaders: [...new Set([...own.identityHeaders, ...strict.identityHeaders])].sort(),
  };
}

/** An empty list has all addresses. @returns undefined if the lists have no address in common */
function commonRanges(a: readonly string[], b: readonly string[]): string[] | undefined {
  if (a.length === 0 || b.length === 0) return [...a, ...b];
  const within = (inner: readonly string[], outer: readonly string[]): readonly string[] =>
    inner.filter((text) => outer.some((other) => includes(rangeOf(other)!, rangeOf(text)!)));
  const common = [...new Set([...within(a, b), ...within(b, a)])];
  return common.length > 0 ? common : undefined;
}
