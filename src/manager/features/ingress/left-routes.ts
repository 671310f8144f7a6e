/**
 * Records the protected routes whose service was removed by a client that can show no warning. They deny all requests,
 * which would otherwise reach another service without the access rules.
 */
import type { ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { hostAndWildcard } from "../../../model/ingress/route-paths.js";
import { resourceExhausted } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../resource-records.js";

export interface LeftRoute extends Pick<ProxyRoute, "host" | "path"> {
  /** The name of the removed service. */
  readonly leftBy: string;
}

const MAX_LEFT_ROUTES = 500;
const KEY = "all";
const LEFT = new Records("tswarm.left-routes", "tswarm.v1.LeftRoutes", jsonCodec<readonly LeftRoute[]>(), () => KEY);

export function leftRoutes(read: StoreReader): readonly LeftRoute[] {
  return LEFT.get(read, KEY) ?? [];
}

/** @throws StatusError (RESOURCE_EXHAUSTED) */
export function addLeftRoutes(tx: RecordWriter, added: readonly LeftRoute[]): void {
  if (added.length === 0) return;
  const all = new Map([...leftRoutes(tx), ...added].map((one) => [one.host + one.path, one]));
  if (all.size > MAX_LEFT_ROUTES) {
    const { host, path, leftBy } = added[0]!;
    throw resourceExhausted(
      `cannot remove the service, because its route ${host}${path} would lose its access rules; ` +
        `tswarm keeps blocking the protected routes of removed services, but at most ${MAX_LEFT_ROUTES} of them; ` +
        `to remove the service and open the route, run "tsctl service rm ${leftBy}"`,
    );
  }
  addExtension(tx, LEFT.kind);
  LEFT.put(tx, [...all.values()]);
}

/**
 * Forgets the routes that a service now claims, and those whose requests no service can get any more.
 * @param claims the service's hosts and routes; none when it is removed
 */
export function releaseLeftRoutes(tx: RecordWriter, serviceId: string, claims: ReadonlySet<string> = new Set()): void {
  const left = leftRoutes(tx);
  if (left.length === 0) return;
  const others = tx.all("service").filter(({ id }) => id !== serviceId);
  const hosts = new Set(others.flatMap(({ spec }) => serviceRouting(spec)?.hosts ?? []));
  const isServed = (name: string) => hosts.has(name) || claims.has(name);
  const kept = left.filter(({ host, path }) => !claims.has(host + path) && hostAndWildcard(host).some(isServed));
  if (kept.length > 0) LEFT.put(tx, kept);
  else LEFT.remove(tx, KEY);
}
