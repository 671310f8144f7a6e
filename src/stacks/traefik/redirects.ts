/** Finds the redirect of a route that does what a regular expression of Traefik does, by trying it on some URLs. */
import { runInNewContext } from "node:vm";
import { attempt } from "../../async/attempt.js";
import type { Middleware } from "../../model/traefik/middlewares.js";

/** What follows the path of the route in those URLs. */
const RESTS = ["/", "/a", "/B/c.d?e=f&g"];
/** Go needs linear time for any pattern, but JavaScript does not. */
const TIMEOUT_MS = 1000;

/**
 * @param base the URL of the route, without a final slash
 * @returns the location; "" if none of the URLs is redirected, and undefined if no route can do the same
 */
export function locationOf(
  { pattern, replacement }: NonNullable<Middleware["redirect"]>,
  base: string,
): string | undefined {
  const context = {
    pattern,
    replacement: replacement.replace(/\$\{(\d)\}/g, "$$0$1"),
    urls: RESTS.map((rest) => base + rest),
  };
  const script = "urls.map((url) => url.replace(new RegExp(pattern, 'g'), replacement))";
  const results = attempt((): readonly string[] => runInNewContext(script, context, { timeout: TIMEOUT_MS }));
  const location = results?.[0]?.slice(0, -1);
  if (!results?.every((url, at) => url === location + RESTS[at]!)) return undefined;
  return location === base ? "" : location;
}
