/** Turns routes into the entries of the two maps that request-rules.ts describes. This module is pure. */
import { createHash } from "node:crypto";
import type { ProxyRoute, RouteShare } from "../../../api/generated/tswarm/v1/ingress.js";
import { UNAVAILABLE } from "./request-rules.js";

export interface RouteMaps {
  readonly routes: ReadonlyMap<string, string>;
  readonly shares: ReadonlyMap<string, string>;
}

/**
 * @param slots the backend of each service
 * @param taskless the services that share a route and have no task
 */
export function routeMaps(
  wanted: readonly ProxyRoute[],
  slots: ReadonlyMap<string, string>,
  taskless: ReadonlySet<string>,
): RouteMaps {
  const routes = new Map<string, string>();
  const shares = new Map<string, string>();
  for (const route of wanted) {
    const prefix = route.path === "/" ? "/" : `${route.path}/`;
    const lots = lotsOf(route.shares, taskless).map((serviceId) => slots.get(serviceId) ?? UNAVAILABLE);
    // Named after its contents, a table of shares never changes: a route moves from one to another in one step.
    const target = lots.length > 1 ? digest(lots.join()) : (lots[0] ?? UNAVAILABLE);
    if (lots.length > 1) for (const [index, slot] of lots.entries()) shares.set(`${index}@${target}`, slot);
    const value = [target, route.isPlain ? "http" : "https", Math.max(lots.length, 1), prefix];
    routes.set(`${route.host}${prefix}`, value.join(":"));
  }
  return { routes, shares };
}

/** Returns the shortest list in which each service occurs in proportion to its weight. If none has a task, each gets its part of the 503s. */
function lotsOf(shares: readonly RouteShare[], taskless: ReadonlySet<string>): string[] {
  const weighted = shares.filter(({ weight }) => weight > 0);
  const able = weighted.filter(({ serviceId }) => !taskless.has(serviceId));
  const chosen = able.length > 0 ? able : weighted;
  const unit = chosen.reduce((divisor, { weight }) => greatestCommonDivisor(divisor, weight), 0);
  return chosen.flatMap(({ serviceId, weight }) => Array<string>(weight / unit).fill(serviceId));
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}

function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
