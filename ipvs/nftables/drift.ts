/**
 * Compares the wanted services with the table's content, and reports each part separately, for people and for repairs. All
 * functions are pure.
 */

import { type DriftPart, extraFrontends, markPart, routePart } from "../drift-parts.js";
import { FAMILIES, type Family, familyOfAddress, ofFamily } from "../family.js";
import { NO_FRONTENDS } from "../frontends.js";
import type { DestinationDrift, VirtualService } from "../load-balancer.js";
import { slotsOf } from "../slots.js";
import type { VirtualRoutes } from "../virtual-routes.js";
import type { KernelTables } from "./family-tables.js";
import type { KernelTable } from "./kernel-table.js";
import type { ServiceState, TableState } from "./table-state.js";

/** The state that was read from the kernel. */
export interface Observation {
  readonly tables: KernelTables;
  readonly routes: VirtualRoutes;
  /**
   * Counts the connections that the kernel tracks from one service to one destination.
   * @returns the number of connections
   */
  readonly connections: (service: VirtualService, destination: string) => number;
}

export function tableDrift(wanted: readonly VirtualService[], found: Observation): DestinationDrift[] {
  return FAMILIES.flatMap((family) =>
    familyDrift(ofFamily(wanted, family), {
      family,
      table: found.tables[family],
      connections: found.connections,
      routes: new Map([...found.routes].filter(([address]) => familyOfAddress(address) === family)),
    }),
  );
}

interface FamilyObservation extends Pick<Observation, "routes" | "connections"> {
  readonly family: Family;
  readonly table: KernelTable;
}

function familyDrift(wanted: readonly VirtualService[], found: FamilyObservation): DestinationDrift[] {
  const { family, routes } = found;
  const { state: table, intact, exists } = found.table;
  const drifts: DestinationDrift[] = [];
  for (const service of wanted) {
    const add = (part: DriftPart) => drifts.push({ serviceId: service.id, mark: service.mark, ...part });
    const slots = slotsOf(service);
    if (service.virtual) add(routePart(service.virtual, routes));
    add(markPart(service, table));
    add(servicePart(service, slots, table));
    for (const part of destinationParts(service, slots, found)) add(part);
  }
  const marks = new Set(wanted.map(({ mark }) => mark));
  for (const [mark, { id }] of table.services) {
    if (!marks.has(mark)) {
      drifts.push({ serviceId: id, mark, part: "service", state: "extra", found: `chain for mark ${mark}` });
    }
  }
  drifts.push(...extraFrontends(wanted, table, routes));
  if (family === "ip6" && exists && wanted.length === 0) {
    drifts.push({ serviceId: "", mark: 0, part: "service", state: "extra", found: "table ip6 tswarm-lb" });
  }
  if (!intact && wanted.length > 0) {
    const text = "the table's own sets, chains and rules";
    drifts.push({
      serviceId: "",
      mark: 0,
      part: "service",
      state: "different",
      wanted: `${text} as they were written`,
    });
  }
  return drifts;
}

/**
 * Builds the same report as {@link tableDrift} when the table is known to be exactly as wanted, so that only routes and
 * connections were read.
 */
export function untouchedDrift(
  wanted: readonly VirtualService[],
  { routes, connections }: Omit<Observation, "tables">,
): DestinationDrift[] {
  const drifts: DestinationDrift[] = [];
  let virtualAddresses = 0;
  for (const service of wanted) {
    const { id: serviceId, mark, virtual, destinations } = service;
    if (virtual) {
      virtualAddresses++;
      drifts.push({ serviceId, mark, ...routePart(virtual, routes) });
    }
    drifts.push({ serviceId, mark, part: "mark", state: "present" });
    drifts.push({ serviceId, mark, part: "service", state: "present" });
    for (const { address, weight } of destinations) {
      const count = connections(service, address);
      drifts.push({ serviceId, mark, part: address, state: "present", weight, connections: count });
    }
  }
  if (routes.size > virtualAddresses) drifts.push(...extraFrontends(wanted, NO_FRONTENDS, routes));
  return drifts;
}

function servicePart({ mark, algorithm }: VirtualService, slots: readonly string[], table: TableState): DriftPart {
  const found = table.services.get(mark);
  const isHashed = algorithm === "source-hash";
  const wanted = slots.length > 0 ? describeRule({ modulus: slots.length, isHashed }) : "no chain";
  if (slots.length === 0 && !found) return { part: "service", state: "present" };
  if (!found || (slots.length > 0 && !found.chain)) return { part: "service", state: "missing", wanted };
  const rule = describeRule(found);
  if (rule !== wanted) return { part: "service", state: "different", wanted, found: rule };
  // The place of a slot decides which clients it gets.
  if (isHashed && slots.some((address, index) => found.slots[index] !== address)) {
    return { part: "service", state: "different", wanted, found: `${rule}, with other backends in its slots` };
  }
  return { part: "service", state: "present" };
}

function describeRule({ modulus, isHashed }: Pick<ServiceState, "modulus" | "isHashed">): string {
  return modulus === 0 ? "another rule" : `${isHashed ? "source hash" : "round robin"} over ${modulus}`;
}

function destinationParts(service: VirtualService, slots: readonly string[], found: FamilyObservation): DriftPart[] {
  const actual = found.table.state.services.get(service.mark)?.slots ?? [];
  const wantedCounts = countByAddress(slots);
  const actualCounts = countByAddress(actual);
  const parts = service.destinations.map(({ address, weight }): DriftPart => {
    const connections = found.connections(service, address);
    const wanted = wantedCounts.get(address) ?? 0;
    const has = actualCounts.get(address) ?? 0;
    if (wanted === has) return { part: address, state: "present", weight, connections };
    const state = has === 0 ? "missing" : "different";
    const text = `${wanted} of ${slots.length} slots`;
    return { part: address, state, wanted: text, found: `${has} slots`, weight, connections };
  });
  for (const { address } of service.destinations) actualCounts.delete(address);
  for (const [address, count] of actualCounts) parts.push({ part: address, state: "extra", found: `${count} slots` });
  return parts;
}

function countByAddress(slots: readonly (string | undefined)[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const address of slots) if (address !== undefined) counts.set(address, (counts.get(address) ?? 0) + 1);
  return counts;
}
