/** Keeps other sites from using the dashboard through a visitor's browser. This module is pure. */
import type { IncomingHttpHeaders } from "node:http";
import { HttpError } from "./http-error.js";

/** How browsers reach a server. */
export interface Site {
  readonly scheme: "http" | "https";
  /** Says why the server does not answer under a host name or an IP address; undefined when it does. */
  refuseHost(host: string): string | undefined;
}

const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  // No text can become markup or a script, even by a mistake in the page.
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

/** The headers of every response. Strict-Transport-Security is not among them, since it would also apply to the host's published ports. */
export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "Content-Security-Policy": CONTENT_SECURITY_POLICY,
  "X-Content-Type-Options": "nosniff",
  "X-Frame-Options": "DENY",
  "Referrer-Policy": "no-referrer",
  "Cross-Origin-Opener-Policy": "same-origin",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Cache-Control": "no-store",
};

const HOST = /^(?:([a-z0-9._-]{1,253})|\[([0-9a-f:.]{2,45})\])(?::\d{1,5})?$/;

/** Refuses a name that somebody else may have pointed at this host (DNS rebinding). Any port is accepted, for tunnels and proxies. @throws HttpError */
export function checkHost({ host = "" }: IncomingHttpHeaders, site: Site): void {
  const [, name, ipv6] = HOST.exec(host.toLowerCase()) ?? [];
  const found = name ?? ipv6;
  if (found === undefined) throw new HttpError(400, "the Host header is missing or malformed");
  const refusal = site.refuseHost(found);
  if (refusal !== undefined) throw new HttpError(421, refusal);
}

/** Refuses a request that a page of another origin has made, also of another port of this host. @throws HttpError */
export function checkOrigin(headers: IncomingHttpHeaders, { scheme }: Site): void {
  const { host = "", origin, "sec-fetch-site": fetchSite } = headers;
  // Browsers send Sec-Fetch-Site since 2023. Unlike Host, a proxy does not rewrite it.
  const isOwn =
    fetchSite === undefined
      ? origin === undefined || origin === `${scheme}://${host.toLowerCase()}`
      : fetchSite === "same-origin" || fetchSite === "none";
  if (!isOwn) throw new HttpError(403, "requests from other sites are not allowed");
}

/** Returns the key that a request carries; empty when it has none. */
export function keyOf({ authorization = "" }: IncomingHttpHeaders): string {
  return /^Bearer (\S+)$/i.exec(authorization)?.[1] ?? "";
}
