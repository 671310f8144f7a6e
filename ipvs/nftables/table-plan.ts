/** Plans how to get from one state of a table to another, as the operations of one transaction. All functions are pure. */
import type { Family } from "../family.js";
import { firstSlotOf, type StaticSet, shardOf } from "./layout.js";
import { EMPTY_TABLE, type ServiceState, type TableState } from "./table-state.js";

/** An element of one of the sets. Its key is a virtual address, a port (`tcp/80`) or a slot's key. */
export interface Element {
  readonly key: string | number;
  /** The value that the key maps to: a backend's address, or the mark of the service whose chain is next. */
  readonly value?: string | number;
}

/** Refers to a set of the table by its name, or to an endpoints map by its number. */
export type SetReference = StaticSet | number;

export type TableOperation =
  | { readonly kind: "delete-table" }
  /** Creates the table with its fixed sets and chains. */
  | { readonly kind: "add-table" }
  | { readonly kind: "add-shard"; readonly shard: number }
  | {
      readonly kind: "delete-elements" | "add-elements";
      readonly set: SetReference;
      readonly elements: readonly Element[];
    }
  | { readonly kind: "add-chain" | "empty-chain" | "delete-chain"; readonly mark: number }
  | {
      readonly kind: "add-rule";
      readonly mark: number;
      readonly id: string;
      readonly slots: number;
      readonly isHashed?: boolean;
    };

/** The operations on the table of one address family. */
export interface TableChange {
  readonly family: Family;
  readonly operations: readonly TableOperation[];
  /** The services that were planned, as the table has them afterwards. */
  readonly services?: TableState["services"];
}

/**
 * Plans the changes of an intact table. The transaction is atomic, so packets see either the old state or the new one. The order
 * of its operations follows from the kernel's checks: an object is removed before the objects that it refers to, and added after
 * them.
 * @param shards numbers of the endpoints maps that exist
 */
export function planTable(actual: TableState, wanted: TableState, shards: ReadonlySet<number>): TableOperation[] {
  const changes = new Changes();
  diffMap(changes, "virtual-services", actual.virtualServices, wanted.virtualServices);
  diffMap(changes, "published-services", actual.publishedServices, wanted.publishedServices);
  diffSet(changes, "virtual-addresses", actual.virtualAddresses, wanted.virtualAddresses);
  diffSet(changes, "refused-ports", actual.refusedPorts, wanted.refusedPorts);
  const teardown: TableOperation[] = [];
  const chains: TableOperation[] = [];
  const rules: TableOperation[] = [];
  for (const [mark, state] of actual.services) {
    if (wanted.services.has(mark)) continue;
    if (state.chain) teardown.push({ kind: "empty-chain", mark }, { kind: "delete-chain", mark });
    diffSlots(changes, mark, state.slots, []);
  }
  for (const [mark, state] of wanted.services) {
    const before = actual.services.get(mark);
    diffSlots(changes, mark, before?.slots ?? [], state.slots);
    diffChain(chains, rules, mark, before, state);
  }
  const missingShards = [...changes.shardsAdded].filter((shard) => !shards.has(shard)).sort((a, b) => a - b);
  return [
    ...changes.deletions(),
    ...teardown,
    ...missingShards.map((shard): TableOperation => ({ kind: "add-shard", shard })),
    ...chains,
    ...rules,
    ...changes.additions(),
  ];
}

/** Creates the whole table anew in one transaction, for a table that does not exist or is damaged beyond its services. */
export function planNewTable(wanted: TableState, exists: boolean): TableOperation[] {
  const remove: TableOperation[] = exists ? [{ kind: "delete-table" }] : [];
  return [...remove, { kind: "add-table" }, ...planTable(EMPTY_TABLE, wanted, new Set())];
}

/** Counts the kernel objects that the operations write or remove. */
export function countObjects(operations: readonly TableOperation[]): number {
  return operations.reduce((sum, operation) => sum + ("elements" in operation ? operation.elements.length : 1), 0);
}

/** Elements to delete and to add, grouped by set so that they fit into few messages. */
class Changes {
  readonly #deleted = new Map<SetReference, Element[]>();
  readonly #added = new Map<SetReference, Element[]>();

  get shardsAdded(): Set<number> {
    return new Set([...this.#added.keys()].filter((set) => typeof set === "number"));
  }

  delete(set: SetReference, element: Element): void {
    gather(this.#deleted, set, element);
  }

  add(set: SetReference, element: Element): void {
    gather(this.#added, set, element);
  }

  deletions(): TableOperation[] {
    return [...this.#deleted].map(([set, elements]) => ({ kind: "delete-elements", set, elements }));
  }

  additions(): TableOperation[] {
    return [...this.#added].map(([set, elements]) => ({ kind: "add-elements", set, elements }));
  }
}

function gather(into: Map<SetReference, Element[]>, set: SetReference, element: Element): void {
  const elements = into.get(set);
  if (elements) elements.push(element);
  else into.set(set, [element]);
}

/**
 * Compares two maps. The value of an element cannot be changed in place, so the element is deleted and added in the same
 * transaction.
 */
function diffMap(
  changes: Changes,
  set: StaticSet,
  actual: ReadonlyMap<string, number>,
  wanted: ReadonlyMap<string, number>,
): void {
  for (const [key, value] of actual) if (wanted.get(key) !== value) changes.delete(set, { key, value });
  for (const [key, value] of wanted) if (actual.get(key) !== value) changes.add(set, { key, value });
}

function diffSet(changes: Changes, set: StaticSet, actual: ReadonlySet<string>, wanted: ReadonlySet<string>): void {
  for (const key of actual) if (!wanted.has(key)) changes.delete(set, { key });
  for (const key of wanted) if (!actual.has(key)) changes.add(set, { key });
}

function diffSlots(
  changes: Changes,
  mark: number,
  actual: readonly (string | undefined)[],
  wanted: readonly (string | undefined)[],
): void {
  const shard = shardOf(mark);
  const first = firstSlotOf(mark);
  for (let index = 0; index < Math.max(actual.length, wanted.length); index++) {
    const before = actual[index];
    const after = wanted[index];
    if (before === after) continue;
    const key = first + index;
    if (before !== undefined) changes.delete(shard, { key, value: before });
    if (after !== undefined) changes.add(shard, { key, value: after });
  }
}

/**
 * Compares the chain of a service. When the algorithm or the number of slots changes, its rule is written anew, and its counter restarts at the
 * first slot.
 */
function diffChain(
  chains: TableOperation[],
  rules: TableOperation[],
  mark: number,
  before: ServiceState | undefined,
  { id, modulus, isHashed }: ServiceState,
): void {
  if (before?.chain && before.modulus === modulus && !before.isHashed === !isHashed) return;
  chains.push({ kind: before?.chain ? "empty-chain" : "add-chain", mark });
  rules.push({ kind: "add-rule", mark, id, slots: modulus, ...(isHashed ? { isHashed } : {}) });
}
