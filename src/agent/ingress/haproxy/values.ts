/**
 * Says which values may be written into HAProxy's files and commands. The managers have checked them already, but a node relies on nobody for
 * this: none of these forms has a space, a quote, a separator or an escape, unless it is written by {@link literal}. This module is pure.
 */

import { isIPv4 } from "node:net";
import type { ProxyChallenge, ProxyRoute, RouteShare } from "../../../api/generated/tswarm/v1/ingress.js";
import type { Cors, RequestHeader, Upstream } from "../../../api/generated/tswarm/v1/route_rules.js";
import { oneLine } from "../../../log/one-line.js";
import { MAX_WEIGHT } from "../../../model/ingress/http-routes.js";
import { requestHeaderProblem } from "../../../model/ingress/http-settings.js";
import { barePath, matchOf } from "../../../model/ingress/route-paths.js";
import { ALGORITHMS } from "../../../model/network/load-balancing.js";
import type { WantedServer } from "../wanted.js";

const ID = /^[A-Za-z0-9][\w-]{0,63}$/;
const HOST = /^(?=.{1,253}$)(?:\*\.)?[a-z0-9][a-z0-9-]*(?:\.[a-z0-9-]+)*$/;
const PATH = /^(?=.{1,255}$)(?:\/|(?:\/[\w.~-]+)+)$/;
/** RFC 8555, section 8.1: base64url, and for the answer two such words with a dot between them. */
const TOKEN = /^[\w-]{1,255}$/;
const ANSWER = /^[\w.-]{1,512}$/;
const HEADER_NAME = /^[a-z0-9][a-z0-9_-]{0,63}$/;
const HEADER_VALUE = /^[ -~]{0,4096}$/;
/** They must fit the room that HAProxy keeps free in a response's buffer. */
const MAX_HEADER_BYTES = 12_288;
const ORIGIN = /^[a-z][a-z0-9+.-]{0,30}:\/\/[a-z0-9][a-z0-9.-]{0,252}(?::\d{1,5})?$/;
const LOCATION = /^(?=.{1,1024}$)(?:https?:\/\/[\w.-]+(?::\d{1,5})?(?=\/|$)|(?=\/(?!\/)))[!-[\]-~]*$/;
const SERVER_URL = /^https?:\/\/[A-Za-z0-9][\w.-]{0,252}(?::[1-9]\d{0,4})?(?:\/[!-~]*)?$/;

export function isHost(host: string): boolean {
  return HOST.test(host);
}

export function isRouteAddress({ host, path }: ProxyRoute): boolean {
  return isHost(host) && isPath(path);
}

function isPath(path: string): boolean {
  return PATH.test(matchOf(path) === "segments" ? path : barePath(path).replace(/(?<=[^/])\/$/, ""));
}

export function isRoute(route: ProxyRoute): boolean {
  return (
    isRouteAddress(route) &&
    route.shares.every(({ serviceId, weight }) => ID.test(serviceId) && isBetween(weight, 0, MAX_WEIGHT))
  );
}

/** Names what is wrong with a share's target or rules. The access rules check their own values. */
export function invalidPart({ target, rules }: RouteShare): string | undefined {
  if (target && !isBetween(target.port, 1, 65_535)) return "port";
  if (!rules) return undefined;
  const { cors, forwardAuth, redirect, upstream, algorithm, responseHeaders, hsts } = rules;
  if (cors && !isCors(cors)) return "list of origins";
  if (forwardAuth && !(isUpstream(forwardAuth.upstream) && ID.test(forwardAuth.serviceId || "none")))
    return "login service";
  if (redirect && !(LOCATION.test(redirect.location) && [301, 302, 303, 307, 308].includes(redirect.status)))
    return "redirect";
  if (rules.prefix !== undefined && !isPath(rules.prefix)) return "prefix";
  if (upstream && !isUpstream(upstream)) return "upstream";
  if (rules.fallback && !(ID.test(rules.fallback.serviceId) && isBetween(rules.fallback.port, 1, 65_535)))
    return "fallback";
  if (!["", ...ALGORITHMS].includes(algorithm)) return "algorithm";
  if (!rules.requestHeaders.every(isRequestHeader)) return "list of request headers";
  const headers = [...responseHeaders, { name: "hsts", value: hsts }];
  const bytes = headers.reduce((sum, { name, value }) => sum + name.length + value.length, 0);
  const areValid = headers.every(({ name, value }) => HEADER_NAME.test(name) && HEADER_VALUE.test(value));
  return areValid && bytes <= MAX_HEADER_BYTES ? undefined : "list of response headers";
}

/** Writes printable ASCII as a part of one word, in which neither the configuration nor a log format finds any syntax. */
export function literal(text: string): string {
  return text.replaceAll("%", "%%").replace(/[^\w./:=,;-]/g, (sign) => `\\x${sign.charCodeAt(0).toString(16)}`);
}

export function isServer({ taskId, address, port }: WantedServer): boolean {
  return ID.test(taskId) && isIPv4(address) && isBetween(port, 1, 65_535);
}

export function isChallenge({ token, answer }: ProxyChallenge): boolean {
  return TOKEN.test(token) && ANSWER.test(answer);
}

/** Returns the line that reports a value which is left out. */
export function invalid(what: string, value: string): string {
  return `${what} ${oneLine(JSON.stringify(value))} is not valid, and is left out`;
}

function isRequestHeader({ name, value }: RequestHeader): boolean {
  return HEADER_NAME.test(name) && HEADER_VALUE.test(value) && requestHeaderProblem(name, value) === undefined;
}

function isCors({ origins, allowsCredentials }: Cors): boolean {
  if (origins.join() === "*") return !allowsCredentials;
  return origins.length > 0 && origins.every((origin) => ORIGIN.test(origin));
}

function isUpstream(upstream: Upstream | undefined): boolean {
  return upstream !== undefined && SERVER_URL.test(upstream.url) && URL.canParse(upstream.url);
}

function isBetween(value: number, least: number, most: number): boolean {
  return Number.isInteger(value) && value >= least && value <= most;
}
