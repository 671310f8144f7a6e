/** Writes the rules that replace or remove the path of a route. This module is pure. */
import type { Redirect } from "../../../../api/generated/tswarm/v1/route_rules.js";
import { literal } from "../values.js";

/** Browsers, and servers that parse a path as a URL, take what follows two slashes or backslashes for a host. */
const ONE_SLASH = String.raw`regsub("^[/\\\\]+",/)`;

/** @param prefix the route's path */
export function redirectRules({ location, status }: Redirect, prefix: string): string[] {
  const redirect = `http-request redirect code ${status} location`;
  const start = prefix === "/" ? 0 : prefix.length;
  const rest = `'%[pathq,bytes(${start}),${ONE_SLASH}]'`;
  return [
    ...literalPrefix(prefix),
    `${redirect} ${literal(location)}%[pathq,bytes(${prefix.length})] if { path -m str ${prefix} }`,
    `${redirect} ${literal(location.replace(/\/+$/, ""))}${rest}`,
  ];
}

/** @param prefix the route's path */
export function stripRules(prefix: string): string[] {
  if (prefix === "/") return [];
  return [
    ...literalPrefix(prefix),
    // Without the prefix, ".." would lead elsewhere than where the route was looked for.
    String.raw`http-request deny deny_status 400 if { path,url_dec -m reg '[/\\][.][.]([/\\;#]|$)' }`,
    `http-request set-header x-forwarded-prefix ${prefix}`,
    `http-request set-path '%[path,regsub("^.{${prefix.length}}",/),${ONE_SLASH}]'`,
  ];
}

/** Of a spelling such as /%61pi or //api, nobody can say where the prefix ends. */
function literalPrefix(prefix: string): string[] {
  if (prefix === "/") return [];
  return [`http-request deny deny_status 400 unless { path,concat(/) -m beg ${prefix}/ }`];
}
