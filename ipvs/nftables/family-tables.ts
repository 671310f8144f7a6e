/**
 * Plans the tables of both address families. That of IPv4 always exists, that of IPv6 only while there are IPv6 services. All
 * functions are pure.
 */
import { FAMILIES, type Family, isFamilyNeeded, ofFamily } from "../family.js";
import type { VirtualService } from "../load-balancer.js";
import { type ServiceChanges, sidesOf } from "../service-changes.js";
import { slotsAfter, slotsOf } from "../slots.js";
import type { KernelTable } from "./kernel-table.js";
import { planNewTable, planTable, type TableChange, type TableOperation } from "./table-plan.js";
import { type ServiceState, wantedTable } from "./table-state.js";

/** The numbers of the endpoints maps that exist in each table. */
export type Shards = Readonly<Record<Family, ReadonlySet<number>>>;
export type KernelTables = Readonly<Record<Family, KernelTable>>;

export interface KnownTables {
  readonly services: readonly VirtualService[];
  readonly shards: Shards;
  /** The slots of services by their marks, since their order depends on earlier changes. */
  readonly rows?: ReadonlyMap<number, ServiceState["slots"]>;
}

/** Plans the changes from the kernel's known state. */
export function planChange(
  changes: ServiceChanges,
  known: KnownTables,
  wanted: readonly VirtualService[],
): TableChange[] {
  const { before, after } = sidesOf(changes);
  return FAMILIES.map((family): TableChange => {
    const old = ofFamily(before, family);
    const now = ofFamily(after, family);
    if (old.length + now.length === 0) return { family, operations: [] };
    const had = isFamilyNeeded(family, known.services);
    const has = isFamilyNeeded(family, wanted);
    if (!has) return { family, operations: had ? [{ kind: "delete-table" }] : [] };
    const actual = wantedTable(old, (service) => known.rows?.get(service.mark) ?? slotsOf(service));
    const table = wantedTable(now, (service) => slotsAfter(actual.services.get(service.mark)?.slots ?? [], service));
    const operations = had ? planTable(actual, table, known.shards[family]) : planNewTable(table, false);
    return { family, operations, services: table.services };
  });
}

/** Plans the changes from the state that was read from the kernel. */
export function planResync(found: KernelTables, wanted: readonly VirtualService[]): TableChange[] {
  return FAMILIES.map((family): TableChange => {
    const { exists, intact, state, shards } = found[family];
    if (!isFamilyNeeded(family, wanted)) return { family, operations: exists ? [{ kind: "delete-table" }] : [] };
    const rowOf = (service: VirtualService) => slotsAfter(state.services.get(service.mark)?.slots ?? [], service);
    const table = wantedTable(ofFamily(wanted, family), rowOf);
    const operations = intact ? planTable(state, table, shards) : planNewTable(table, exists);
    return { family, operations, services: table.services };
  });
}

export function planClear(found: KernelTables): TableChange[] {
  return FAMILIES.map((family) => ({ family, operations: found[family].exists ? [{ kind: "delete-table" }] : [] }));
}

/** The endpoints maps that exist after the changes. */
export function shardsAfter(before: Shards, changes: readonly TableChange[]): Shards {
  const shards = { ...before };
  for (const { family, operations } of changes) shards[family] = familyShards(before[family], operations);
  return shards;
}

function familyShards(before: ReadonlySet<number>, operations: readonly TableOperation[]): ReadonlySet<number> {
  const anew = operations.some(({ kind }) => kind === "delete-table" || kind === "add-table");
  const added = operations.flatMap((operation) => (operation.kind === "add-shard" ? [operation.shard] : []));
  return anew || added.length > 0 ? new Set([...(anew ? [] : before), ...added]) : before;
}
