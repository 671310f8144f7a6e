/**
 * Records whose access rules also apply to their paths with a suffix, such as "/admin.json". That begins with the change that protects a path, so that
 * an upgrade cuts off nobody.
 */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { suffixesOf, takesSuffix, withSuffixRoutes } from "../../../model/ingress/path-suffixes.js";
import { isProtected } from "../../../model/ingress/route-protection.js";
import type { StoreReader } from "../../../store/tables.js";
import type { ServiceWrite } from "../../control/hooks.js";
import { isOwnChoice } from "../../control/own-choice.js";
import { mayBeginAccessDefault } from "../../derived-defaults.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../resource-records.js";
import { namesOf } from "./route-claims.js";
import { resolveRoutes } from "./route-rules.js";

/** The protected routes of a service with this record cover their suffixes. */
interface SuffixGuards {
  readonly serviceId: string;
  /** The routes that do not, because they were protected before. */
  readonly exempt: readonly string[];
}

const SUFFIX_GUARDS = new Records(
  "tswarm.suffix-guards",
  "tswarm.v1.SuffixGuards",
  jsonCodec<SuffixGuards>(),
  (one) => one.serviceId,
);

/** Returns the routes that the proxies serve. */
export function withSuffixGuards(read: StoreReader, routes: readonly ProxyRoute[]): readonly ProxyRoute[] {
  return withSuffixRoutes(routes, (id, name) => coversSuffixes(read, id, name));
}

/** Returns the protected routes whose suffixes lack their access rules. */
export function routesWithOpenSuffixes(read: StoreReader, routes: readonly ProxyRoute[]): ReadonlySet<ProxyRoute> {
  const served = withSuffixGuards(read, routes);
  const lacking = withSuffixRoutes(served, (id, name) => !coversSuffixes(read, id, name)).slice(served.length);
  const names = new Set(lacking.map(({ host, path }) => host + path));
  return new Set(routes.filter(({ host, path }) => takesSuffix(path) && names.has(host + suffixesOf(path))));
}

function coversSuffixes(read: StoreReader, serviceId: string, name: string): boolean {
  return SUFFIX_GUARDS.get(read, serviceId)?.exempt.includes(name) === false;
}

/** A new service has no clients to cut off, whatever has created it. */
export function guardWrittenSuffixes(tx: RecordWriter, write: ServiceWrite): void {
  const { serviceId, spec, stored } = write;
  if (!stored || isOwnChoice(write, tx)) begin(tx, serviceId, guardedNames(tx, stored?.spec), guardedNames(tx, spec));
}

/** Changes a policy, and guards the suffixes of the paths that this protects. */
export function guardingSuffixes(tx: RecordWriter, change: () => void): void {
  const before = tx.all("service").map((service) => [service, guardedNames(tx, service.spec)] as const);
  change();
  for (const [{ id, spec }, names] of before) begin(tx, id, names, guardedNames(tx, spec));
}

export function forgetSuffixGuards(tx: RecordWriter, serviceId: string): void {
  SUFFIX_GUARDS.remove(tx, serviceId);
}

function begin(tx: RecordWriter, serviceId: string, before: ReadonlySet<string>, after: ReadonlySet<string>): void {
  const added = after.difference(before);
  if (added.size === 0 || !mayBeginAccessDefault(tx)) return;
  const exempt = new Set(SUFFIX_GUARDS.get(tx, serviceId)?.exempt ?? before).difference(added);
  addExtension(tx, SUFFIX_GUARDS.kind);
  SUFFIX_GUARDS.put(tx, { serviceId, exempt: [...exempt] });
}

function guardedNames(read: StoreReader, spec: Service["spec"]): ReadonlySet<string> {
  const routing = serviceRouting(spec);
  const guarded = routing ? resolveRoutes(read, { spec }, routing).filter(({ rules }) => isProtected(rules)) : [];
  return new Set(guarded.flatMap(({ route }) => namesOf({ ...route, paths: route.paths.filter(takesSuffix) })));
}
