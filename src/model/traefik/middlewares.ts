/** Says what Traefik's middlewares do, in the terms of routes. This module is pure. */
import { HEADER_PREFIX, NONE, REQUEST_HEADER_PREFIX } from "../ingress/http-settings.js";
import { readDuration } from "../text/duration.js";
import {
  findParts,
  listOf,
  type Options,
  type Part,
  readBoolean,
  type Source,
  TEMPLATE_OPTION,
  type TraefikConfig,
} from "./config.js";

export interface Middleware {
  /** As it was referred to. */
  readonly name: string;
  /** Undefined if its definition was not found. */
  readonly source: Source | undefined;
  /** The keys of a route or a policy. That of basic-auth is empty, since a secret has yet to be made. */
  readonly settings: Map<string, string>;
  /** Each completes "the middleware NAME …". With a fault, the other fields describe only a part of it. */
  readonly faults: string[];
  readonly remarks: string[];
  users?: { readonly lines: readonly string[]; readonly file: string | undefined };
  strippedPrefixes?: readonly string[];
  redirect?: { readonly pattern: string; readonly replacement: string; readonly isPermanent: boolean };
  redirectsToHttps?: true;
}

/** The keys that decide who gets in. Traefik applies each of several such middlewares, while a route has one value for a key. */
export const ACCESS_KEYS = ["allow", "basic-auth", "forward-auth"];

/** The limit on the members of a chain. */
const MAX_MEMBERS = 50;
const SECONDS_PER_DAY = 86_400;

/** Looks up a middleware that a label names. @returns itself, or the members of a chain */
export function readMiddleware(config: TraefikConfig, reference: string): readonly Middleware[] {
  let count = 0;
  const read = (name: string, isInFile: boolean): readonly Middleware[] => {
    const [part, ...more] = findParts(config, "http.middlewares", name, isInFile);
    const one: Middleware = { name, source: part?.source, settings: new Map(), faults: [], remarks: [] };
    const rival = part && more.find(({ options }) => textOf(options) !== textOf(part.options));
    if (!part) one.faults.push("was not found");
    else if (rival) one.faults.push(`is defined differently by ${part.source.name} and ${rival.source.name}`);
    else if (part.options.has(TEMPLATE_OPTION)) one.faults.push("has a Go template");
    else if (++count > MAX_MEMBERS) one.faults.push("is in a chain that contains itself or is too long");
    else if (part.options.size === 1 && part.options.has("chain.middlewares")) {
      return listOf(part.options.get("chain.middlewares")).flatMap((member) => read(member, part.source.isFile));
    } else translate(part, one);
    return [one];
  };
  return read(reference, false);
}

function textOf(options: Options): string {
  return JSON.stringify([...options].sort());
}

/** Hands out the options of one middleware. Those that nobody has taken have no equivalent. */
class OptionReader {
  readonly left: Map<string, string>;

  constructor(options: Options) {
    this.left = new Map([...options].map(([key, value]) => [key.replace(/^[^.]*\.?/, ""), value]));
  }

  text(key: string): string | undefined {
    const value = this.left.get(key);
    this.left.delete(key);
    return value;
  }

  isOn(key: string): boolean {
    const value = readBoolean(this.left.get(key) ?? "");
    if (value !== undefined) this.left.delete(key);
    return value === true;
  }

  /** Takes all options whose keys fit. */
  all(pattern: RegExp): readonly (readonly [string, string])[] {
    return [...this.left.keys()].filter((key) => pattern.test(key)).map((key) => [key, this.text(key)!] as const);
  }
}

/** Without these middlewares and options, a route admits no further client. */
const HARMLESS_TYPES = ["errors", "buffering", "circuitbreaker", "inflightreq", "contenttype", "grpcweb"];
const HARMLESS_OPTIONS = new RegExp(
  `^(?:${[
    "forwardauth\\.(?:addauthcookiestoresponse|tls\\.insecureskipverify)",
    "headers\\.(?:accesscontrolalloworiginlistregex|isdevelopment|publickey|sslhost)",
    "ip(?:allow|white)list\\.rejectstatuscode",
    "ratelimit\\.(?:sourcecriterion|redis)\\..*",
  ].join("|")})$`,
);

function translate({ options }: Part, one: Middleware): void {
  const [type = "", ...others] = new Set([...options.keys()].map((key) => key.split(".")[0]!));
  if (others.length === 0 && HARMLESS_TYPES.includes(type)) {
    one.remarks.push(`is left out, since it has no equivalent (${type})`);
    return;
  }
  if (others.length > 0 || !Object.hasOwn(TYPES, type)) {
    one.faults.push(`has no equivalent (${[type, ...others].join(", ")})`);
    return;
  }
  const reader = new OptionReader(options);
  reader.isOn("");
  TYPES[type]!(reader, one);
  const harmless = [...reader.left.keys()].filter((key) => HARMLESS_OPTIONS.test(`${type}.${key}`));
  for (const key of harmless) reader.text(key);
  if (harmless.length > 0) one.remarks.push(`loses options that have no equivalent (${harmless.join(", ")})`);
  if (reader.left.size > 0)
    one.faults.push(`has options without an equivalent (${[...reader.left.keys()].join(", ")})`);
}

const TYPES: Readonly<Record<string, (options: OptionReader, one: Middleware) => void>> = {
  basicauth(options, one) {
    one.users = { lines: listOf(options.text("users")), file: options.text("usersfile") };
    one.settings.set("basic-auth", "");
    options.text("realm");
    if (options.left.get("headerfield")?.toLowerCase() === "remote-user") options.text("headerfield");
    if (options.isOn("removeheader")) one.settings.set(`${REQUEST_HEADER_PREFIX}authorization`, "");
    if (one.users.lines.length === 0 && !one.users.file) one.faults.push("has no users");
  },
  forwardauth(options, { settings }) {
    settings.set("forward-auth", (options.text("address") ?? "").replace("://tasks.", "://"));
    const prefix = /^\^([\w-]+-)(?:\.[*+]\$?)?$/.exec(options.left.get("authresponseheadersregex") ?? "")?.[1];
    if (prefix) options.text("authresponseheadersregex");
    const headers = [...listOf(options.text("authresponseheaders")), ...(prefix ? [`${prefix}*`] : [])];
    if (headers.length > 0) settings.set("forward-auth-headers", headers.join(","));
    options.all(/^(?:trustforwardheader|maxresponsebodysize|maxbodysize|preservelocationheader)$/);
  },
  ipallowlist: allowList,
  ipwhitelist: allowList,
  ratelimit(options, { settings, remarks }) {
    const average = options.text("average") ?? "0";
    const period = options.text("period") ?? "1";
    const seconds = /^\d+$/.test(period) ? Number(period) : Number(readDuration(period)?.seconds);
    const [unit, length] = seconds <= 1 ? ["s", 1] : seconds <= 60 ? ["m", 60] : ["h", 3600];
    const requests = seconds === length ? average : Math.ceil((Number(average) * length) / seconds);
    if (average !== "0") settings.set("rate-limit", `${requests}/${unit}`);
    if (options.text("burst"))
      remarks.push(
        "has a burst, which tswarm's rate-limit does not support; raise the limit if a page makes many requests at once",
      );
    if (options.all(/^sourcecriterion\.ipstrategy/).length > 0) {
      remarks.push(
        'counts requests by forwarded address (X-Forwarded-For); to keep that, name the proxies in front of the cluster with "tsctl ingress enable --trusted-proxy"',
      );
    }
  },
  compress(options, { settings }) {
    if (options.left.get("") !== "false") settings.set("compress", "true");
    options.all(/^(?:defaultencoding|encodings|(?:ex|in)cludedcontenttypes|minresponsebodybytes)$/);
  },
  headers,
  stripprefix(options, one) {
    one.strippedPrefixes = listOf(options.text("prefixes"));
    options.text("forceslash");
  },
  stripprefixregex(options, one) {
    stripsLiteral(/^\^?(\/[\w/-]+)$/.exec(options.text("regex") ?? "")?.[1], one);
  },
  replacepathregex(options, one) {
    const [, prefix, slash] = /^\^(\/[\w/-]*[\w-])(\/\??)?\(\.\*\)\$?$/.exec(options.text("regex") ?? "") ?? [];
    const keepsRest = options.text("replacement")?.replace(/[{}]/g, "") === (slash ? "/$1" : "$1");
    stripsLiteral(keepsRest ? prefix : undefined, one);
  },
  redirectregex(options, one) {
    const pattern = options.text("regex") ?? "";
    const replacement = options.text("replacement") ?? "";
    one.redirect = { pattern, replacement, isPermanent: options.isOn("permanent") };
  },
  redirectscheme(options, one) {
    if (options.text("scheme") === "https" && (options.text("port") ?? "443") === "443") one.redirectsToHttps = true;
    else one.faults.push("redirects to something other than HTTPS on port 443");
    options.text("permanent");
  },
  // The proxy always tries another task when it cannot connect to one.
  retry: (options) => void options.all(/^(?:attempts|initialinterval)$/),
};

function allowList(options: OptionReader, { settings }: Middleware): void {
  settings.set("allow", listOf(options.text("sourcerange")).join(","));
}

function stripsLiteral(prefix: string | undefined, one: Middleware): void {
  if (prefix === undefined) one.faults.push("changes the path in a way that has no equivalent");
  else one.strippedPrefixes = [prefix];
}

/** The option, its header, and the value for which a switch stands. Later rows win. */
const HEADER_OPTIONS: readonly (readonly [string, string, string?])[] = [
  ["framedeny", "x-frame-options", "DENY"],
  ["customframeoptionsvalue", "x-frame-options"],
  ["contenttypenosniff", "x-content-type-options", "nosniff"],
  ["browserxssfilter", "x-xss-protection", "1; mode=block"],
  ["custombrowserxssvalue", "x-xss-protection"],
  ["contentsecuritypolicy", "content-security-policy"],
  ["contentsecuritypolicyreportonly", "content-security-policy-report-only"],
  ["referrerpolicy", "referrer-policy"],
  ["permissionspolicy", "permissions-policy"],
  ["featurepolicy", "feature-policy"],
  ["accesscontrolexposeheaders", "access-control-expose-headers"],
];

function headers(options: OptionReader, one: Middleware): void {
  const { settings, remarks } = one;
  for (const [key, value] of options.all(/^customresponseheaders\./)) {
    settings.set(HEADER_PREFIX + key.slice(key.indexOf(".") + 1), value);
  }
  for (const [key, header, fixed] of HEADER_OPTIONS) {
    const value = fixed === undefined ? options.text(key) : options.isOn(key) && fixed;
    if (value) settings.set(HEADER_PREFIX + header, value);
  }
  const days = Math.ceil(Number(options.text("stsseconds") ?? 0) / SECONDS_PER_DAY);
  const more = [options.isOn("stsincludesubdomains") && "subdomains", options.isOn("stspreload") && "preload"];
  if (days !== 0) settings.set("hsts", [`${days}d`, ...more].filter(Boolean).join(","));
  const origins = listOf(options.text("accesscontrolalloworiginlist"));
  if (origins.length > 0) settings.set("cors", origins.includes("*") ? "*" : origins.join(","));
  // Browsers send no credentials to "*".
  if (options.isOn("accesscontrolallowcredentials") && origins.length > 0 && !origins.includes("*")) {
    settings.set("cors-credentials", "true");
  }
  if (options.all(/^accesscontrolallow(?:methods|headers)$/).length > 0 && origins.length > 0) {
    remarks.push("lists methods or headers for CORS, but the HTTPS proxy allows all of them to these origins");
  }
  if (options.isOn("sslredirect")) one.redirectsToHttps = true;
  // The proxy does these by itself, or they make no difference to the application.
  for (const [header, value] of [
    ["proto", "https"],
    ["port", "443"],
  ]) {
    const key = `customrequestheaders.x-forwarded-${header}`;
    if (options.left.get(key) === value) options.text(key);
  }
  // Traefik adds the client's address to any value, so a fixed one would hide that.
  if (options.text("customrequestheaders.x-forwarded-for"))
    remarks.push("sets X-Forwarded-For, which the HTTPS proxy sets to the client's address instead");
  for (const [key, value] of options.all(/^customrequestheaders\./)) {
    if (value === NONE) one.faults.push(`gives a request header the value ${NONE}, which a route cannot set`);
    else settings.set(REQUEST_HEADER_PREFIX + key.slice(key.indexOf(".") + 1), value);
  }
  options.all(
    /^(?:accesscontrolmaxage|addvaryheader|forcestsheader|hostsproxyheaders|ssl(?:proxyheaders\..*|temporaryredirect))$/,
  );
}

/** Returns the name of the policy that stands for a middleware. */
export function policyName(reference: string): string {
  const words = reference.replace(/@.*/s, "").replace(/[^\w-]+/g, "-");
  const name = words
    .replace(/^[-_]+/, "")
    .slice(0, 48)
    .replace(/[-_]+$/, "");
  // A policy named "default" would apply to all routes.
  return ["", "default", "none"].includes(name) ? `traefik${name && "-"}${name}` : name;
}
