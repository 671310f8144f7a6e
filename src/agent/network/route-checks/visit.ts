/** Asks a task for a page as the proxy would, and follows its redirects as a browser would, but only within the task. */
import { CheckOutcome, type CheckRequest } from "../../../api/generated/tswarm/v1/route_checks.js";
import type { CheckAnswer } from "../../../model/ingress/check-verdict.js";
import { barePath, routeOfRequest } from "../../../model/ingress/route-paths.js";
import type { Get, Head } from "./http-get.js";

const MAX_REDIRECTS = 10;
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
const CLIENT = "127.0.0.1";

export async function visit(
  request: CheckRequest,
  send: (get: Get) => Promise<Head | CheckOutcome>,
): Promise<CheckAnswer> {
  const cookies = new Map<string, string>();
  let url = new URL(request.url);
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const isRedirected = redirects > 0;
    const head = await send(proxiedGet(request, url, cookies));
    if (typeof head === "number") return { status: 0, failure: head, isRedirected };
    const next = redirectTarget(request, url, head);
    if (!next) return { status: head.status, isRedirected };
    for (const line of head.headers["set-cookie"] ?? []) setCookie(cookies, line);
    url = next;
  }
  return { status: 0, failure: CheckOutcome.CHECK_REDIRECT_LOOP, isRedirected: true };
}

function proxiedGet({ scope, headers: ofRoute }: CheckRequest, url: URL, cookies: ReadonlyMap<string, string>): Get {
  const { host, pathname, search, protocol } = url;
  const route = routeOfRequest(scope, host, pathname);
  const prefix = route?.stripsPrefix ? barePath(route.path).replace(/\/$/, "") : "";
  const headers = Object.entries({
    "user-agent": "tswarm-check",
    accept: "text/html,*/*;q=0.8",
    cookie: [...cookies].map(([name, value]) => `${name}=${value}`).join("; "),
    "x-forwarded-for": CLIENT,
    "x-real-ip": CLIENT,
    "x-forwarded-host": host,
    "x-forwarded-proto": protocol.slice(0, -1),
    "x-forwarded-port": protocol === "https:" ? "443" : "80",
    "x-forwarded-prefix": prefix,
    ...ofRoute,
  }).filter(([, value]) => value !== "");
  const path = prefix ? pathname.slice(prefix.length).replace(/^\/*/, "/") : pathname;
  return { path: path + search, headers: { host, ...Object.fromEntries(headers) } };
}

/** @returns undefined unless the answer is a redirect that would bring a visitor back to the checked port */
function redirectTarget({ scope }: CheckRequest, from: URL, { status, headers: { location } }: Head): URL | undefined {
  if (!REDIRECTS.includes(status) || location === undefined || !URL.canParse(location, from.href)) return undefined;
  const url = new URL(location, from);
  // The proxy sends a visitor from HTTP back to HTTPS.
  if (url.protocol === "http:") url.protocol = from.protocol;
  const isSamePort = url.protocol === from.protocol && url.port === from.port;
  return isSamePort && routeOfRequest(scope, url.hostname, url.pathname)?.isFollowed ? url : undefined;
}

function setCookie(cookies: Map<string, string>, line: string): void {
  const [, name, value = ""] = /^\s*([^=;]+)=([^;]*)/.exec(line) ?? [];
  if (name === undefined) return;
  const maxAge = /;\s*max-age=(-?\d+)/i.exec(line)?.[1];
  const isExpired = maxAge
    ? Number(maxAge) <= 0
    : Date.parse(/;\s*expires=([^;]*)/i.exec(line)?.[1] ?? "") < Date.now();
  if (isExpired) cookies.delete(name);
  else cookies.set(name, value);
}
