/** Reads the settings that a route and a policy can both have: access rules, headers and compression. This module is pure. */
import { isIPv4 } from "node:net";
import type { Cors, RateLimit, RequestHeader, ResponseHeader } from "../../api/generated/tswarm/v1/route_rules.js";
import { quoted } from "../labels/label-faults.js";
import { formatRange, rangeOf } from "../network/address.js";
import { entryTexts } from "../text/split-words.js";

/** Switches off what a route would inherit. */
export const NONE = "none";
/** Does that for the list of clients. */
export const EVERYBODY = "0.0.0.0/0,::/0";
export const HEADER_PREFIX = "header.";
export const REQUEST_HEADER_PREFIX = "request-header.";
export const SECRET_SOURCE = /^secret:([A-Za-z0-9][\w.-]{0,63})$/;

const MAX_ITEMS = 100;
const MAX_HEADERS = 30;
const MAX_HEADER_LENGTH = 4096;
/** HAProxy keeps only so much room in a response. */
const MAX_HEADER_BYTES = 12_000;
/** They share the room in a request with the headers of a login service. */
const MAX_REQUEST_HEADER_BYTES = 8000;
const HOST_AND_PORT = /^[A-Za-z0-9][\w.-]{0,252}(?::\d{1,5})?$/;
const HEADER_NAME = /^[a-z0-9][a-z0-9_-]{0,63}$/;
/** These frame or route a message, so nobody but the proxy may change them. */
const FRAMING_HEADERS = "connection content-encoding content-length host keep-alive te transfer-encoding upgrade".split(
  " ",
);
const PROXY_HEADERS = [
  ...FRAMING_HEADERS,
  "x-real-ip",
  ...["for", "host", "port", "proto"].map((one) => `x-forwarded-${one}`),
];
/** The proxy finds a loop by CDN-Loop. */
const FIXED_REQUEST_HEADERS = [...FRAMING_HEADERS.filter((name) => name !== "host"), "cdn-loop"];
const PERIODS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600 };
const SECONDS_PER_DAY = 86_400;

/** Checked texts by their keys, with the names of headers in lower case. */
export type HttpSettings = Readonly<Record<string, string>>;

export interface SettingKey<Value = unknown> {
  readonly description: string;
  /** It completes "… is not". */
  readonly form: string;
  readonly restrictsAccess?: true;
  /** @returns undefined for a bad text */
  read(text: string): Value | undefined;
}

export const SETTING_KEYS = {
  allow: {
    description: `the client addresses that are admitted; ${EVERYBODY} admits everybody`,
    form: `up to ${MAX_ITEMS} addresses and prefixes such as 10.0.0.0/8, separated by commas`,
    restrictsAccess: true,
    read: (text) => readList(text, readRange),
  },
  listen: {
    description: "the nodes' own addresses at which the route answers",
    form: `up to ${MAX_ITEMS} addresses of nodes and prefixes such as 10.8.0.0/24, separated by commas, without ports`,
    restrictsAccess: true,
    // No client connects to these two, which other programs take for all addresses.
    read: (text) => readList(text, (item) => (["0.0.0.0", "::"].includes(item) ? undefined : readRange(item))),
  },
  deny: {
    description: "whether everybody is refused with 403",
    form: "true or false",
    restrictsAccess: true,
    read: readSwitch,
  },
  "trusted-proxies-only": {
    description: "whether only the trusted proxies, such as a CDN, may connect",
    form: "true or false",
    restrictsAccess: true,
    read: readSwitch,
  },
  "rate-limit": {
    description: "the requests that one client may send to the HTTPS proxy of one node",
    form: "a number of requests per second, minute or hour, such as 100/m",
    read(text): RateLimit | undefined {
      const [, requests, unit = ""] = /^([1-9]\d{0,6})\/([smh])$/.exec(text) ?? [];
      return requests === undefined ? undefined : { requests: Number(requests), periodSeconds: PERIODS[unit]! };
    },
  },
  "basic-auth": {
    description: "the secret with the users and passwords, as htpasswd writes them",
    form: "secret:NAME",
    restrictsAccess: true,
    read: (text) => SECRET_SOURCE.exec(text)?.[1],
  },
  "forward-auth": {
    description: "the login service that is asked about each request",
    form: "a URL such as http://authelia:9091/api/authz/forward-auth",
    restrictsAccess: true,
    read: readUrl,
  },
  "forward-auth-headers": {
    description: "further headers to copy from the login service's answer",
    form: "names such as X-User or X-Claim-*, separated by commas, that the HTTPS proxy does not set itself",
    read: (text) =>
      readList(text.toLowerCase(), (item) => {
        const isOwn = (name: string) => (item.endsWith("*") ? name.startsWith(item.slice(0, -1)) : name === item);
        return HEADER_NAME.test(item.replace(/-\*$/, "-")) && !PROXY_HEADERS.some(isOwn) ? item : undefined;
      }),
  },
  hsts: {
    description: "how long browsers insist on HTTPS",
    form: "a number of days such as 365d, optionally followed by ,subdomains and ,preload",
    read(text): string | undefined {
      const [, days, subdomains, preload] = /^(\d{1,4})d(, ?subdomains)?(, ?preload)?$/.exec(text) ?? [];
      const parts = [
        `max-age=${Number(days) * SECONDS_PER_DAY}`,
        subdomains && "includeSubDomains",
        preload && "preload",
      ];
      return days === undefined ? undefined : parts.filter(Boolean).join("; ");
    },
  },
  cors: {
    description: "the sites whose scripts may read the responses",
    form: "* or origins such as https://app.example.com, separated by commas",
    read: (text) => (text === "*" ? [text] : readList(text, readOrigin)),
  },
  "cors-credentials": {
    description: "whether those scripts may send cookies",
    form: "true or false",
    read: readSwitch,
  },
  compress: { description: "whether text is compressed with gzip", form: "true or false", read: readSwitch },
  retry: {
    description: "whether a GET is repeated if its reused connection closes",
    form: "true or false",
    read: readSwitch,
  },
} as const satisfies Record<string, SettingKey>;

type Key = keyof typeof SETTING_KEYS;

export function isSettingKey(key: string): boolean {
  return Object.hasOwn(SETTING_KEYS, key) || isHeaderKey(key);
}

/** Whether the key names a header of responses or of requests. */
export function isHeaderKey(key: string): boolean {
  return key.startsWith(HEADER_PREFIX) || key.startsWith(REQUEST_HEADER_PREFIX);
}

/** Whether a label or a key of a policy gives a request header a value, which may be a token. A Host is none. */
export function isSecretHeader(key: string, text: string): boolean {
  const isHeader = /^(?:tswarm\.http\.(?:routes\.[^.]*\.)?)?request-header\.(?!host$)/i.test(key);
  return isHeader && text !== "" && text !== NONE;
}

/** Returns the key under which a setting is kept. */
export function canonicalKey(key: string): string {
  return isHeaderKey(key) ? key.toLowerCase() : key;
}

/** Returns what is wrong with the value of a key that {@link isSettingKey} knows. */
export function settingProblem(key: string, text: string): string | undefined {
  if (key.startsWith(HEADER_PREFIX)) return headerProblem(canonicalKey(key).slice(HEADER_PREFIX.length), text);
  if (isHeaderKey(key)) return requestHeaderProblem(canonicalKey(key).slice(REQUEST_HEADER_PREFIX.length), text);
  const { form, read } = SETTING_KEYS[key as Key];
  if (text === NONE || read(text) !== undefined) return undefined;
  // Users of other proxies write the hashes here, which the message must not repeat.
  if (key === "basic-auth") return "the value is not secret:NAME; put the output of htpasswd into a secret";
  return `${quoted(text)} is not ${form}`;
}

/** Returns what is wrong with settings as a whole, once all that they inherit is merged into them. */
export function combinationProblem(settings: HttpSettings): string | undefined {
  for (const [kind, headers, maxBytes] of [
    ["response", responseHeadersOf(settings), MAX_HEADER_BYTES],
    ["request", requestHeadersOf(settings), MAX_REQUEST_HEADER_BYTES],
  ] as const) {
    const bytes = headers.reduce((sum, { name, value }) => sum + name.length + value.length, 0);
    if (headers.length > MAX_HEADERS || bytes > maxBytes) {
      return `a route has at most ${MAX_HEADERS} ${kind} headers of ${maxBytes} bytes in all; remove some headers`;
    }
  }
  const cors = corsOf(settings);
  if (!cors?.allowsCredentials || cors.origins[0] !== "*") return undefined;
  return "cors=* with cors-credentials would let any website send requests with a visitor's cookies; list the allowed origins instead of *";
}

/** Returns the value of a setting; undefined if it is absent or switched off. */
export function settingOf<One extends Key>(
  settings: HttpSettings,
  key: One,
): ReturnType<(typeof SETTING_KEYS)[One]["read"]> | undefined {
  const text = settings[key] ?? NONE;
  const isOff = key === "allow" ? isSwitchedOff(text) : text === NONE;
  return isOff ? undefined : (SETTING_KEYS[key].read(text) as ReturnType<(typeof SETTING_KEYS)[One]["read"]>);
}

export function restrictsAccess(settings: HttpSettings): boolean {
  return Object.entries<SettingKey>(SETTING_KEYS).some(
    ([key, { restrictsAccess }]) => restrictsAccess && !isSwitchedOff(settings[key] ?? NONE),
  );
}

/** "none" reads as "nobody", as it is meant in the list of a port. @param key "allow", as it is written in its place */
export function allowNoneRefusal(key: string): string {
  return (
    `${key}=none would admit every address; to admit everybody, set ${key}=${EVERYBODY}; ` +
    `to admit nobody, set ${key.replace(/allow$/, "deny")}=true`
  );
}

/** Whether a value switches off what a route would inherit. A list of all addresses restricts nothing. */
export function isSwitchedOff(text: string): boolean {
  const entries = entryTexts(text);
  return text === NONE || text === "false" || EVERYBODY.split(",").every((all) => entries.includes(all));
}

export function corsOf(settings: HttpSettings): Cors | undefined {
  const origins = settingOf(settings, "cors");
  return origins && { origins: [...origins], allowsCredentials: settingOf(settings, "cors-credentials") === true };
}

export function responseHeadersOf(settings: HttpSettings): ResponseHeader[] {
  return headersOf(settings, HEADER_PREFIX);
}

/** With the value "none", a route passes the client's header on, whatever it would inherit. */
export function requestHeadersOf(settings: HttpSettings): RequestHeader[] {
  return headersOf(settings, REQUEST_HEADER_PREFIX).filter(({ value }) => value !== NONE);
}

function headersOf(settings: HttpSettings, prefix: string): { name: string; value: string }[] {
  const keys = Object.keys(settings).filter((key) => key.startsWith(prefix));
  return keys.sort().map((key) => ({ name: key.slice(prefix.length), value: settings[key]!.trim() }));
}

export function readSwitch(text: string): boolean | undefined {
  return text === "true" ? true : text === "false" || text === NONE ? false : undefined;
}

/** Reads the URL of a server that a proxy can reach: by a name or an IPv4 address that is not the loopback's, and without a password. */
export function readUrl(text: string): URL | undefined {
  const isPlain =
    /^https?:\/\/[A-Za-z0-9][\w.-]{0,252}(?::[1-9]\d{0,4})?(?:\/[\w.~/-]{0,200}(?:\?[\w.~/:%&=+,-]{1,300})?)?$/;
  const url = isPlain.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  if (!url || url.hostname === "localhost") return undefined;
  return isIPv4(url.hostname) && /^(?:127|0)\./.test(url.hostname) ? undefined : url;
}

function readRange(text: string): string | undefined {
  const range = rangeOf(text);
  return range && formatRange(range);
}

function readOrigin(text: string): string | undefined {
  const isOrigin = /^[a-z][a-z0-9+.-]{0,30}:\/\/[a-z0-9][a-z0-9.-]{0,252}(?::\d{1,5})?\/?$/i.test(text);
  // Browsers send an origin in lower case, without a default port and a final slash.
  return isOrigin
    ? text
        .toLowerCase()
        .replace(/\/$/, "")
        .replace(/^(http:.*):80$|^(https:.*):443$/, "$1$2")
    : undefined;
}

function readList(text: string, read: (item: string) => string | undefined): string[] | undefined {
  const items = text.split(",", MAX_ITEMS + 1).map((item) => read(item.trim()));
  return items.length > MAX_ITEMS || items.includes(undefined) ? undefined : [...new Set(items as string[])];
}

/** Returns why a request cannot get a header. The text never repeats a value that may be secret. @param name in lower case */
export function requestHeaderProblem(name: string, value: string): string | undefined {
  // A header is removed in all of its spellings.
  if (name !== "host") return headerProblem(name.replace(/(?<!^)_/g, "-"), value, FIXED_REQUEST_HEADERS);
  return HOST_AND_PORT.test(value.trim())
    ? undefined
    : `${quoted(value)} is not a host, such as nas.lan or nas.lan:5001`;
}

function headerProblem(name: string, value: string, fixed = FRAMING_HEADERS): string | undefined {
  if (!HEADER_NAME.test(name)) return `${quoted(name)} is not the name of a header, such as X-Frame-Options`;
  if (fixed.includes(name)) return `only the HTTPS proxy can set ${name}; remove this setting`;
  if (value.length <= MAX_HEADER_LENGTH && /^[ -~]*$/.test(value.trim())) return undefined;
  return `the value is not one line of up to ${MAX_HEADER_LENGTH} ASCII characters`;
}
