/** Finds the restrictions that the rollback of a stack must keep, beyond those of each service's present specification. */

import { isDeepStrictEqual } from "node:util";
import { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Release } from "../../../../api/generated/tswarm/v1/releases.js";
import { serviceRouting } from "../../../../model/ingress/http-routes.js";
import { isStopped } from "../../../../model/stacks/handover-stop.js";
import type { RollbackBasis } from "../../../../model/updates/manual-rollback.js";
import { Overlay } from "../../../../store/overlay.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { privateKeysOf } from "../../../private-ports.js";
import { basisOf } from "../../../task-rules/kept-restrictions.js";
import { openings } from "../../ingress/route-openings.js";
import { routeTable } from "../../ingress/route-table.js";
import { releasedAs } from "./release-comparison.js";
import { releasedSpecs } from "./release-needs.js";
import { releasesOf, servicesOf } from "./release-records.js";
import { storedRevisions } from "./revision-records.js";

/** A service that is created again gets back its ports and routes, with the restrictions that it had last. */
export function releaseBasis(
  read: StoreReader,
  release: Release,
  earlier: ServiceSpec,
  present: Service | undefined,
): RollbackBasis {
  const { name } = earlier.annotations!;
  const { stack } = release;
  const own: RollbackBasis = { ...(present ? basisOf(present) : { present: lastSpec(read, stack, name) }), stack };
  // A stack may have a thousand services, of which few get back a port or a route.
  const waysOf = (spec: ServiceSpec | undefined) => [spec?.endpoint?.ports ?? [], serviceRouting(spec)];
  if ([own.converged, own.present].every((spec) => isDeepStrictEqual(waysOf(earlier), waysOf(spec)))) return own;
  // The rollback may have taken a port from another service already. The last release still shows where it was.
  const last = releasesOf(read, release.stack).findLast(({ services }) => services.length > 0)!;
  const running = servicesOf(read, release.stack).map(({ spec }) => spec!);
  const others = [...releasedSpecs(read, last).map(({ spec }) => spec), ...running].filter(
    ({ annotations }) => annotations?.name !== name,
  );
  return { ...own, others, leaving: running.filter(({ annotations }) => !releasedAs(release, annotations!.name)) };
}

/** Lists the ports that admit only private addresses, or did so, in a service and in those that may have its ports now. */
export function privateKeysOfStack(read: StoreReader, stack: string): readonly string[] {
  const ids = [...releasesOf(read, stack).flatMap(({ services }) => services), ...servicesOf(read, stack)];
  return [...new Set(ids.map(({ id }) => id))].flatMap((id) => privateKeysOf(read, id));
}

/**
 * Finds the added services that must stay, because their requests would reach another service without their access rules.
 * @param restored the specifications that the other services get
 */
export function guardingServices(
  read: StoreReader,
  added: readonly Service[],
  restored: readonly { readonly spec: ServiceSpec; readonly present: Service | undefined }[],
): readonly Service[] {
  if (!added.some(({ spec }) => serviceRouting(spec))) return [];
  const after = new Overlay(read);
  for (const { spec, present } of restored)
    after.put("service", {
      ...(present ?? Service.fromPartial({ id: `new ${serviceName({ spec } as Service)}` })),
      spec,
    });
  for (const { id } of added) after.remove("service", id);
  const opened = openings(routeTable(read).routes, routeTable(after).routes);
  return added.filter(({ id }) => opened.some(({ from }) => from.shares.some(({ serviceId }) => serviceId === id)));
}

function lastSpec(read: StoreReader, stack: string, name: string): ServiceSpec {
  const ids = releasesOf(read, stack).flatMap((release) => releasedAs(release, name)?.id ?? []);
  const specs = [...new Set(ids)].flatMap((id) => storedRevisions(read, id).map(({ revision }) => revision.spec!));
  return specs.findLast((spec) => !isStopped(spec)) ?? specs.at(-1)!;
}
