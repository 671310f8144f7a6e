/**
 * Plans the sets in which packets are looked up to get their marks, so that their cost does not grow with the number of services.
 * The sets are the same with nf_tables and with ipset. All functions are pure.
 */
import { FAMILIES, type Family, isFamilyNeeded, ofFamily } from "../family.js";
import { NO_FRONTENDS } from "../frontends.js";
import type { KernelSockets } from "../kernel-sockets.js";
import type { VirtualService } from "../load-balancer.js";
import { type ServiceChanges, sidesOf } from "../service-changes.js";
import { type MarkedFrontends, markedFrontends } from "./udp-services.js";

/** How packets get their marks: from maps of nf_tables, from IP sets, or by iptables rules for each service. */
export type Marking = "nftables" | "ipset" | "rules";

export interface MarkSet {
  readonly name: "virtual-marks" | "virtual-udp-marks" | "virtual-addresses" | "published-marks" | "refused-ports";
  readonly key: "address" | "port";
  readonly hasMarks: boolean;
  readonly field: keyof MarkedFrontends;
}

const SETS: readonly MarkSet[] = [
  { name: "virtual-marks", key: "address", hasMarks: true, field: "virtualServices" },
  { name: "virtual-udp-marks", key: "address", hasMarks: true, field: "udpServices" },
  { name: "virtual-addresses", key: "address", hasMarks: false, field: "virtualAddresses" },
  { name: "published-marks", key: "port", hasMarks: true, field: "publishedServices" },
  { name: "refused-ports", key: "port", hasMarks: false, field: "refusedPorts" },
];

/** The sets of each address family. */
export const MARK_SETS: Readonly<Record<Family, readonly MarkSet[]>> = {
  ip: SETS,
  ip6: SETS,
};

/** The marks of a set by address or by port (`tcp/80`); all are 0 in a set without marks. */
export type SetEntries = ReadonlyMap<string, number>;

/** The sets of one address family, as the kernel has them. */
export interface FoundSets {
  readonly exists: boolean;
  /** Whether nothing but entries can differ from what this driver writes. */
  readonly intact: boolean;
  readonly frontends: MarkedFrontends;
}

export const NO_SETS: FoundSets = { exists: false, intact: false, frontends: NO_FRONTENDS };

export interface SetChange {
  readonly family: Family;
  /** With `rebuild`, the sets are created, or emptied if they exist, before the entries are added. */
  readonly action: "update" | "rebuild" | "remove";
  /** An entry whose mark changes is both deleted and added. */
  readonly entries: readonly {
    readonly set: MarkSet;
    readonly deleted: readonly string[];
    readonly added: SetEntries;
  }[];
}

/** Keeps the sets in the kernel of the thread's namespace. */
export interface SetStore {
  read(kernel: KernelSockets, family: Family): FoundSets;
  /** @throws LoadBalancerWriteError */
  write(kernel: KernelSockets, change: SetChange): void;
}

/** Plans the changes from the sets that the last apply wrote for `known`. */
export function setChanges(
  changes: ServiceChanges,
  known: readonly VirtualService[],
  wanted: readonly VirtualService[],
): SetChange[] {
  const { before, after } = sidesOf(changes);
  return FAMILIES.flatMap((family) => {
    const exists = isFamilyNeeded(family, known);
    const found = { exists, intact: exists, frontends: markedFrontends(ofFamily(before, family)) };
    return planSets(family, found, isFamilyNeeded(family, wanted) ? ofFamily(after, family) : undefined);
  });
}

/**
 * Plans the changes from the sets that the kernel has.
 * @param wanted undefined to remove the sets of IPv4 too
 */
export function setsRebuilt(
  found: Readonly<Record<Family, FoundSets>>,
  wanted: readonly VirtualService[] | undefined,
): SetChange[] {
  return FAMILIES.flatMap((family) =>
    planSets(family, found[family], wanted && isFamilyNeeded(family, wanted) ? ofFamily(wanted, family) : undefined),
  );
}

function planSets(family: Family, found: FoundSets, services: readonly VirtualService[] | undefined): SetChange[] {
  if (!services) return found.exists ? [{ family, action: "remove", entries: [] }] : [];
  const wanted = markedFrontends(services);
  const entries = MARK_SETS[family]
    .map((set) => {
      const before = entriesOf(found.intact ? found.frontends : NO_FRONTENDS, set);
      const after = entriesOf(wanted, set);
      const deleted = [...before].filter(([key, mark]) => after.get(key) !== mark).map(([key]) => key);
      return { set, deleted, added: new Map([...after].filter(([key, mark]) => before.get(key) !== mark)) };
    })
    .filter(({ deleted, added }) => deleted.length + added.size > 0);
  if (!found.intact) return [{ family, action: "rebuild", entries }];
  return entries.length > 0 ? [{ family, action: "update", entries }] : [];
}

/** Counts the kernel objects that a change writes. */
export function countSetWrites({ action, entries }: SetChange): number {
  return entries.reduce((sum, { deleted, added }) => sum + deleted.length + added.size, action === "update" ? 0 : 1);
}

function entriesOf(frontends: MarkedFrontends, { field }: MarkSet): SetEntries {
  const content = frontends[field] ?? new Set<string>();
  return "get" in content ? content : new Map([...content].map((key) => [key, 0]));
}

/** Joins the entries of a family's sets. */
export function frontendsOfSets(family: Family, read: (set: MarkSet) => SetEntries): MarkedFrontends {
  const fields = MARK_SETS[family].map((set) => [set.field, set.hasMarks ? read(set) : new Set(read(set).keys())]);
  return { ...NO_FRONTENDS, ...Object.fromEntries(fields) };
}
