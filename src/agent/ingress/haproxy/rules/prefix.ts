/** Writes the rules that replace or remove the path of a route. This module is pure. */
import type { Redirect } from "../../../../api/generated/tswarm/v1/route_rules.js";
import { continuesSegment } from "../../../../model/ingress/redirects.js";
import { barePath, matchOf } from "../../../../model/ingress/route-paths.js";
import { literal } from "../values.js";

/** Browsers, and servers that parse a path as a URL, take what follows two slashes or backslashes for a host. */
const ONE_SLASH = String.raw`regsub("^[/\\\\]+",/)`;

/** Without the prefix, ".." would lead elsewhere than where the route was looked for. */
const NO_PARENT = String.raw`http-request deny deny_status 400 if { path,url_dec -m reg '[/\\][.][.]([/\\;#]|$)' }`;

/** @param path the route's */
export function redirectRules({ location, status }: Redirect, path: string): string[] {
  const redirect = `http-request redirect code ${status} location`;
  const prefix = barePath(path);
  const whole = `${redirect} ${literal(location)}%[pathq,bytes(${prefix.length})]`;
  if (matchOf(path) === "exact") return [whole];
  const start = prefix.replace(/\/$/, "").length;
  // What follows "/old*" may have no slash, and must not become a part of the target's host.
  const slash = matchOf(path) === "starts-with" && !continuesSegment(location) ? "regsub(^,/)," : "";
  return [
    ...literalPrefix(path),
    `${whole} if { path -m str ${prefix} }`,
    `${redirect} ${literal(location.replace(/\/+$/, ""))}'%[pathq,bytes(${start}),${slash}${ONE_SLASH}]'`,
  ];
}

/** @param path the route's */
export function stripRules(path: string): string[] {
  const prefix = barePath(path).replace(/\/$/, "");
  if (prefix === "") return [];
  return [
    ...literalPrefix(path),
    NO_PARENT,
    `http-request set-header x-forwarded-prefix ${prefix}`,
    `http-request set-path '%[path,regsub("^.{${prefix.length}}",/),${ONE_SLASH}]'`,
    // Of "/app../x", the route "/app*" leaves "/../x".
    ...(matchOf(path) === "starts-with" ? [NO_PARENT] : []),
  ];
}

/** Of a spelling such as /%61pi or //api, nobody can say where the prefix ends. */
function literalPrefix(path: string): string[] {
  if (path === "/") return [];
  const start = matchOf(path) === "segments" ? `${path}/` : barePath(path);
  return [`http-request deny deny_status 400 unless { path,concat(/) -m beg ${start} }`];
}
