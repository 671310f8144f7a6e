/**
 * Builds the parts of a drift report that both drivers have: the routes, and the virtual addresses and ports that lead to
 * services. All functions are pure.
 */

import { type Frontends, hasActiveDestination, portKeysOf } from "./frontends.js";
import type { DestinationDrift, VirtualService } from "./load-balancer.js";
import type { Sysctl } from "./sysctl.js";
import type { VirtualRoutes } from "./virtual-routes.js";

/** The most addresses and ports that one row names. */
const MAX_NAMED = 8;

/** One row of a drift report, without the service that it belongs to. */
export type DriftPart = Omit<DestinationDrift, "serviceId" | "mark">;

export function routePart(virtual: NonNullable<VirtualService["virtual"]>, routes: VirtualRoutes): DriftPart {
  const wanted = `local ${virtual.address} src ${virtual.sourceAddress}`;
  const source = routes.get(virtual.address);
  if (source === undefined) return { part: "route", state: "missing", wanted };
  if (source === virtual.sourceAddress) return { part: "route", state: "present" };
  return { part: "route", state: "different", wanted, found: `local ${virtual.address} src ${source || "none"}` };
}

/**
 * Reports whether the virtual address and the published ports lead to the service or, when it has no destination for new
 * connections, are refused.
 */
export function markPart(service: VirtualService, frontends: Frontends): DriftPart {
  const { mark, virtual } = service;
  const callable = hasActiveDestination(service);
  const problems: string[] = [];
  const check = (key: string, leadsTo: number | undefined, listed: boolean, shouldList: boolean) => {
    if (leadsTo !== (callable ? mark : undefined)) problems.push(`${key} maps to ${leadsTo ?? "nothing"}`);
    if (listed !== shouldList) problems.push(`${key} is ${listed ? "" : "not "}refused`);
  };
  if (virtual) {
    const { address } = virtual;
    check(address, frontends.virtualServices.get(address), frontends.virtualAddresses.has(address), true);
  }
  for (const port of portKeysOf(service)) {
    check(port, frontends.publishedServices.get(port), frontends.refusedPorts.has(port), !callable);
  }
  if (problems.length === 0) return { part: "mark", state: "present" };
  const wanted = callable ? `maps to ${mark}` : "refused";
  const nothing = problems.every(
    (problem) => problem.endsWith("maps to nothing") || problem.endsWith("is not refused"),
  );
  const more = problems.length > MAX_NAMED ? ` and ${problems.length - MAX_NAMED} more` : "";
  const found = problems.slice(0, MAX_NAMED).join(", ") + more;
  return { part: "mark", state: nothing ? "missing" : "different", wanted, found };
}

/** Reports the virtual addresses, ports and routes that belong to no wanted service. */
export function extraFrontends(
  wanted: readonly VirtualService[],
  frontends: Frontends,
  routes: VirtualRoutes,
): DestinationDrift[] {
  const addresses = new Set(wanted.flatMap(({ virtual }) => (virtual ? [virtual.address] : [])));
  const ports = new Set(wanted.flatMap(portKeysOf));
  const drifts: DestinationDrift[] = [];
  const extra = (mark: number, part: string, found: string) =>
    drifts.push({ serviceId: "", mark, part, state: "extra", found });
  for (const [address, mark] of frontends.virtualServices) if (!addresses.has(address)) extra(mark, "mark", address);
  for (const [port, mark] of frontends.publishedServices) if (!ports.has(port)) extra(mark, "mark", port);
  for (const address of frontends.virtualAddresses) if (!addresses.has(address)) extra(0, "mark", address);
  for (const port of frontends.refusedPorts) if (!ports.has(port)) extra(0, "mark", port);
  for (const address of routes.keys()) if (!addresses.has(address)) extra(0, "route", `local ${address}`);
  return drifts;
}

/** Reports the settings of the namespace that differ from the wanted ones. */
export function settingDrift(differing: readonly Sysctl[]): DestinationDrift[] {
  return differing.map(([path, value]) => ({
    serviceId: "",
    mark: 0,
    part: "setting",
    state: "different",
    wanted: `${path} ${value}`,
  }));
}
