/**
 * Decides what a rollback by hand restores. It keeps all that an automatic one keeps. What it leaves has mostly worked,
 * so it also keeps exchanged addresses, and leaves removed ports and routes closed. The module is pure.
 */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { HTTP_LABEL_PREFIX, routeLabel } from "../ingress/http-routes.js";
import { withClientListsOf } from "../ingress/route-opening.js";
import { scopeOf } from "../network/address.js";
import { ALLOW_FROM_LABEL } from "../network/allow-lists.js";
import { continuedPorts, type PortNumbers, PUBLISH_LABEL, restrictionOf, writeLabel } from "../ports/publish-label.js";
import { BY_HAND_LABEL } from "../stacks/compose-meaning.js";
import { firstFew } from "../text/format.js";
import { hasOtherWay, portKeysOf, routesOf, withLabels, withoutRemovedWays } from "./closed-ways.js";
import { withSecurityOptionsOf } from "./kept-confinement.js";
import type { SafeRollback } from "./safe-rollback.js";
import { withMarksOf } from "./set-by-hand.js";

const MAX_NAMED = 5;

export interface RollbackBasis {
  /** The specification whose restrictions stay. */
  readonly present: ServiceSpec;
  /** The last version that has converged. Without it, all earlier ports and routes return. */
  readonly converged?: ServiceSpec | undefined;
  /** The other services of a stack that is rolled back as a whole. */
  readonly others?: readonly ServiceSpec[];
  /** Those of them that the rollback removes. */
  readonly leaving?: readonly ServiceSpec[];
  /** The stack, if it is rolled back as a whole. */
  readonly stack?: string;
}

export interface ManualRollback {
  readonly spec: ServiceSpec;
  /** What stays as it is, as sentences. */
  readonly notes: readonly string[];
}

/** @returns what would open instead, if no specification can keep that closed */
export function manualRollback(
  { present, converged, others = [], leaving = [] }: RollbackBasis,
  earlier: ServiceSpec,
  restrict: (present: ServiceSpec, earlier: ServiceSpec) => SafeRollback,
): ManualRollback | string {
  const secured = withSecurityOptionsOf(present, earlier);
  const { spec: reduced, closed } = converged
    ? withoutRemovedWays(secured.spec, converged, [present, ...others])
    : { spec: secured.spec, closed: [] };
  // One way in has replaced another, and the service would be left with neither.
  if (closed.length > 0 && [converged!, ...leaving].some((one) => hasOtherWay(one, earlier))) return closed[0]!;
  // What an unfinished update has removed may be the mistake that is rolled back, or may have been closed on purpose.
  const [doubtful] = converged && converged !== present ? withoutRemovedWays(reduced, present, others).closed : [];
  if (doubtful !== undefined) return doubtful;
  let spec = reduced;
  const holders = others.flatMap((other) => takenFrom(other, reduced, converged) ?? []);
  for (const strict of [...holders, present, atSitesOf(reduced, present)]) {
    const safe = restrict(strict, withAddressesOf(strict, spec));
    if (!safe.spec) return safe.notes.obstacle!.text!;
    // An automatic rollback only reports this loss.
    if (safe.notes.lost) return "a way out of its internal networks";
    spec = safe.spec;
  }
  const [before, after] = [reduced.annotations!.labels, spec.annotations!.labels];
  const kept = Object.keys({ ...before, ...after }).filter(
    (label) => before[label] !== after[label] && label !== BY_HAND_LABEL,
  );
  const name = earlier.annotations!.name;
  const notes = secured.kept.map((what) => `service ${name} keeps ${what}`);
  if (kept.length > 0) {
    const labels = `${kept.length > 1 ? "labels" : "label"} ${firstFew(kept.sort(), MAX_NAMED)}`;
    notes.push(`service ${name} keeps the present ${labels}, so that access stays restricted`);
  }
  if (closed.length > 0)
    notes.push(`service ${name} stays closed where it was closed since: ${firstFew(closed, MAX_NAMED)}`);
  return { spec: kept.length > 0 ? withMarksOf(present, spec) : spec, notes };
}

/** Returns the restrictions of the ports and routes that return from another service; undefined if none does. */
function takenFrom(other: ServiceSpec, earlier: ServiceSpec, own: ServiceSpec | undefined): ServiceSpec | undefined {
  const takes = (waysOf: (spec: ServiceSpec) => readonly string[]): boolean =>
    !new Set(waysOf(earlier)).difference(new Set(own && waysOf(own))).isDisjointFrom(new Set(waysOf(other)));
  const takesPort = takes((spec) => portKeysOf(spec).filter((key) => !key.startsWith(":")));
  const takesRoute = takes((spec) =>
    routesOf(spec).flatMap(({ hosts, paths }) => hosts.flatMap((host) => paths.map((path) => host + path))),
  );
  if (!takesPort && !takesRoute) return undefined;
  const labels = Object.entries(other.annotations!.labels).filter(([label]) =>
    label.startsWith(HTTP_LABEL_PREFIX) ? takesRoute : takesPort && [PUBLISH_LABEL, ALLOW_FROM_LABEL].includes(label),
  );
  const annotations = { ...earlier.annotations!, labels: Object.fromEntries(labels) };
  return { ...earlier, annotations, endpoint: other.endpoint };
}

/** Moves the present routes to their earlier hosts and paths, where their access rules must hold too. */
function atSitesOf(earlier: ServiceSpec, present: ServiceSpec): ServiceSpec {
  const names = new Set(routesOf(present).map(({ name }) => name));
  const labels = routesOf(earlier)
    .filter(({ name }) => names.has(name))
    .flatMap(({ name }) => ["host", "path", "path-match"].map((key) => routeLabel(name, key)));
  return withLabels(present, Object.fromEntries(labels.map((label) => [label, earlier.annotations!.labels[label]])));
}

/** Keeps the present addresses of each port and route that had another address, except for loopback. */
function withAddressesOf(present: ServiceSpec, earlier: ServiceSpec): ServiceSpec {
  const ports = earlier.endpoint?.ports ?? [];
  const continued = continuedPorts(present.endpoint?.ports ?? [], ports);
  const { addressesOf: had } = restrictionOf(earlier);
  const keptAt = (port: PortNumbers): readonly string[] | undefined => {
    const now = continued(port as (typeof ports)[number]);
    const has = now && restrictionOf(present).addressesOf(now);
    return has?.length && had(port)?.some((one) => !has.includes(one) && scopeOf(one) !== "host") ? has : undefined;
  };
  return withLabels(earlier, {
    ...withClientListsOf(present.annotations!.labels, earlier.annotations!.labels, "listen"),
    ...(ports.some(keptAt) && { [PUBLISH_LABEL]: writeLabel(ports, (port) => keptAt(port) ?? had(port)) }),
  });
}
