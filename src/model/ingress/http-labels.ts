/** Declares the service labels of HTTP routes. This module is pure. */

import { type Label, oneOf, serviceLabel } from "../labels/label.js";
import {
  HEADER_PREFIX,
  REQUEST_HEADER_PREFIX,
  readSwitch,
  readUrl,
  SECRET_SOURCE,
  SETTING_KEYS,
  type SettingKey,
  settingProblem,
} from "./http-settings.js";
import { PATH_MATCHES } from "./route-paths.js";

const PATH_MATCH = oneOf(...PATH_MATCHES);

export const HTTP_LABEL_PREFIX = "tswarm.http.";
/** A name and a key follow it. */
export const NAMED_ROUTE_PREFIX = "tswarm.http.routes.";
export const MAX_WEIGHT = 100;
/** The name of a route or a policy. */
export const HTTP_NAME = /^[A-Za-z0-9][\w-]{0,63}$/;

/** The policy that applies to all routes. */
export const DEFAULT_POLICY = "default";

const MAX_POLICIES = 10;
const MAX_FALLBACK_USERS = 100;
const SERVICE_NAME = /^[A-Za-z0-9][\w.-]{0,127}$/;
const SWITCH = { form: "true or false", parse: (text: string) => readSwitch(text) !== undefined };

/** An unknown name is refused on a service. On a container it only gets a warning, so the labels that restrict access reserve nothing. */
function label(key: string, description: string, rest: string | Partial<Label>): Label {
  const declared = serviceLabel(HTTP_LABEL_PREFIX + key, description, rest);
  return declared.restrictsAccess ? declared : { ...declared, reserves: /^tswarm\.http\./ };
}

export const HTTP_LABELS: readonly Label[] = [
  label("host", "the hosts that are routed to it", "names and wildcards, separated by commas"),
  label("port", "the port on which its tasks listen", numberFrom(1, 65_535)),
  label("path", "the paths that are routed to it; by default /", "prefixes, separated by commas"),
  label("path-match", "how these paths match; by default segments", {
    ...PATH_MATCH,
    form: `one of the values ${PATH_MATCH.form}`,
  }),
  label("protocol", "what its tasks speak: h2c for gRPC; by default http", oneOf("http", "h2c", "https")),
  label(
    "weight",
    "the service's share of a route's requests; every service that shares the route needs a weight",
    numberFrom(0, MAX_WEIGHT),
  ),
  label("certificate", "the source of certificates; by default acme", {
    form: "acme, private, secret:NAME or none",
    parse: (text) => ["acme", "private", "none"].includes(text) || SECRET_SOURCE.test(text),
  }),
  label("strip-prefix", "whether the route's path is removed from requests", SWITCH),
  label("redirect", "where clients are sent instead", {
    form: "a URL or a path without a query, such as https://example.com",
    parse: (text) =>
      /^(?:https?:\/\/[A-Za-z0-9][A-Za-z0-9.-]{0,252}(?::\d{1,5})?|(?=\/))(?=.{0,200}$)(?:\/[\w.~-]+)*\/?$/.test(text),
  }),
  label("redirect-status", "the status of that redirect; by default 308", oneOf("301", "302", "307", "308")),
  label("upstream", "a machine outside of the cluster that gets the requests", {
    form: "a URL without a path, such as http://192.168.1.10:5000; the HTTPS proxy cannot reach a loopback address",
    parse: (text) => {
      const url = readUrl(text);
      return url !== undefined && url.href === `${url.origin}/`;
    },
  }),
  label("upstream-verify", "whether that machine's certificate is checked; by default true", SWITCH),
  label("fallback", "the service whose page is shown while the route has no task", {
    form: "the name of a service",
    parse: (text) => SERVICE_NAME.test(text),
  }),
  label("fallback-for", "the services that may use this service as their fallback", {
    form: `* or up to ${MAX_FALLBACK_USERS} names of services, separated by commas`,
    parse: (text) =>
      text === "*" || text.split(",").every((name, at) => at < MAX_FALLBACK_USERS && SERVICE_NAME.test(name.trim())),
  }),
  label("check", "the page that each task is asked for; by default the route's path. It needs a port, but no host", {
    form: "a path of up to 200 characters, such as /health, or none",
    parse: (text) => /^(?:none|\/(?!\/)[\w.~!$&()*+,;=:@%/?-]{0,199})$/.test(text),
  }),
  ...Object.entries<SettingKey>(SETTING_KEYS).map(([key, { description, form, restrictsAccess }]) =>
    label(key, description, {
      form,
      parse: (text) => settingProblem(key, text) ?? true,
      ...(restrictsAccess && { restrictsAccess }),
    }),
  ),
  label(HEADER_PREFIX, "a response header, whose name follows the dot", "its value, or nothing to remove it"),
  label(REQUEST_HEADER_PREFIX, "a request header, whose name follows the dot", "its value, or nothing to remove it"),
  label("policy", "the policies whose settings it takes", {
    form: `up to ${MAX_POLICIES} names, separated by commas`,
    parse: (text) => text.split(",").every((name, at) => at < MAX_POLICIES && HTTP_NAME.test(name.trim())),
    restrictsAccess: true,
  }),
  label("routes.", "an additional route; the route's name and one of the keys above follow the dot", {
    form: "what that key takes",
    restrictsAccess: true,
  }),
];

function numberFrom(least: number, most: number): Partial<Label> {
  const parse = (text: string): boolean => /^\d{1,5}$/.test(text) && Number(text) >= least && Number(text) <= most;
  return { form: `a number from ${least} to ${most}`, parse };
}
