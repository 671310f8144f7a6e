/** Says what a write does to routes that its author may not expect. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import { hasHostlessCheck, serviceRouting, usesAcme } from "../../../model/ingress/http-routes.js";
import { stackOf } from "../../../model/labels/stack-labels.js";
import { lackingMiddlewares, middlewareLookUp } from "../../../model/traefik/counterparts.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";
import { POLICIES } from "./policy-records.js";
import { type Opening, openings } from "./route-openings.js";
import { routeTable, type UnmetClaim } from "./route-table.js";
import { ingressSettings } from "./settings.js";

/** A service may have thousands of routes. */
const MAX_WARNINGS = 10;
const INGRESS_OFF =
  'HTTP routes are not served while the HTTPS proxy is off: run "tsctl ingress enable --email ADDRESS"';

/** Lists what keeps the routes of these services from working as their labels say. */
export function routeWarnings(read: StoreReader, serviceIds: readonly string[]): readonly string[] {
  const routed = new Set(
    serviceIds.filter((id) => {
      const spec = read.get("service", id)?.spec;
      return serviceRouting(spec) && !hasHostlessCheck(spec?.annotations?.labels);
    }),
  );
  if (routed.size === 0) return [];
  // A write takes effect only when its service is no longer held. Clients report a hold that stays.
  const table = routeTable(read, undefined, routed);
  const found = [...lostMiddlewares(read, [...routed]), ...table.unmet];
  const unmet = found.filter(({ serviceId }) => routed.has(serviceId));
  const needsEmail = [...routed].some((id) => usesAcme(read.get("service", id)?.spec));
  const off = needsEmail ? INGRESS_OFF : INGRESS_OFF.replace(" --email ADDRESS", "");
  return [...(ingressSettings(read).isEnabled ? [] : [off]), ...linesOf(read, unmet)];
}

/** Names the routes that a write opens. */
export function openingWarnings(before: StoreReader, after: StoreReader): readonly string[] {
  const found = openings(routeTable(before).routes, routeTable(after).routes);
  return linesOf(
    after,
    found.map((one) => ({ ...one, text: one.text + removalNote(one, before, after) })),
  );
}

/** Names the removed services that a route had its protection from, unless a change of labels may be the cause. */
function removalNote({ from, serviceId }: Opening, before: StoreReader, after: StoreReader): string {
  const serving = from.shares.flatMap((share) => (share.rules?.closedBecause ? [] : share.serviceId));
  const removed = serving.filter((id) => !after.get("service", id));
  const kept = serving.filter((id) => !removed.includes(id));
  const labelsIn = (read: StoreReader, id: string) => read.get("service", id)?.spec?.annotations?.labels;
  if (removed.length === 0 || kept.some((id) => !isDeepStrictEqual(labelsIn(before, id), labelsIn(after, id))))
    return "";
  const names = removed.map((id) => {
    const service = before.get("service", id)!;
    const stack = stackOf(service);
    return `service ${serviceName(service)}${stack ? ` of stack ${stack}` : ""}`;
  });
  return (
    `; that protection came from ${names.join(" or ")}, which is being removed; ` +
    `to protect the route, give service ${serviceName(after.get("service", serviceId)!)} access rules of its own`
  );
}

/** Changes a policy. @returns the routes that this opens */
export function policyWarnings(tx: StoreReader, change: () => void): readonly string[] {
  const { routes } = routeTable(tx);
  change();
  return linesOf(tx, openings(routes, routeTable(tx).routes));
}

/** Finds the services that would lose a password, or another middleware, in a move from Traefik. */
function lostMiddlewares(read: StoreReader, serviceIds: readonly string[]): readonly UnmetClaim[] {
  const around = middlewareLookUp(
    () => read.all("service"),
    (name) => POLICIES.get(read, name)?.settings,
  );
  return serviceIds.flatMap((serviceId) => {
    const text = lackingMiddlewares(read.get("service", serviceId)?.spec, around);
    return text
      ? { serviceId, text: `${text}; to print the equivalent tswarm labels, run "tsctl ingress convert"` }
      : [];
  });
}

function linesOf(read: StoreReader, found: readonly UnmetClaim[]): readonly string[] {
  const lines = found.map(({ serviceId, text }) => `service ${serviceName(read.get("service", serviceId)!)}: ${text}`);
  const more = lines.length > MAX_WARNINGS ? [`and ${lines.length - MAX_WARNINGS} more warnings about routes`] : [];
  return [...lines.slice(0, MAX_WARNINGS), ...more];
}
