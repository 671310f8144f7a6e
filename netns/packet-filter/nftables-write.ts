/** Writes compiled tables as the messages of one transaction. */
import type { NftBatch } from "../../native-bindings/nftables/batch.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { concatenatedType, type TableId } from "../../native-bindings/nftables/objects.js";
import { isNamedSet } from "./address-set.js";
import { describeHook, type ObservedTable } from "./nftables-compare.js";
import { type CompiledRule, type CompiledTable, keyUserdata } from "./nftables-compile.js";
import { MAP_NAME, type RuleMap } from "./nftables-maps.js";
import { type PortSet, portKey } from "./nftables-match.js";

/** Removes a table whether or not it exists: it is added first, so that the deletion works in both cases. */
export function removeTable(batch: NftBatch, table: TableId): void {
  batch.addTable(table).deleteTable(table);
}

/**
 * Brings the tables with one name to the compiled state. Chains are kept where possible: the kernel puts a new chain before the
 * old one at the same hook, and a packet between the two at the moment of the commit would meet the rules of neither. Rules
 * within a chain change for all packets at once.
 * @param found the existing tables with this name
 * @param kept the keys of the rules that are there as wanted, and in the wanted order. They keep their counts and turns.
 */
export function writeTables(
  batch: NftBatch,
  name: string,
  tables: readonly CompiledTable[],
  found: readonly ObservedTable[],
  kept: ReadonlySet<string> = new Set(),
): void {
  for (const table of tables) {
    const id = { family: table.family, table: name };
    const existing = found.find(({ family, dormant }) => family === table.family && !dormant);
    const staying = existing?.rules.filter(({ key }) => kept.has(key)) ?? [];
    if (!existing) removeTable(batch, id);
    else if (staying.length === 0) batch.flushTable(id);
    else {
      for (const { key, chain, handle } of existing.rules) {
        if (!kept.has(key)) batch.deleteRule({ ...id, chain, handle: handle! });
      }
    }
    prepareChains(batch, id, table, existing);
    prepareSets(batch, id, table, existing?.sets ?? [], kept);
    for (const rule of table.rules) {
      const next = staying.findIndex(({ chain }) => chain === rule.chain);
      if (kept.has(rule.key)) staying.splice(next, 1);
      else addRule(batch, id, rule, staying[next]?.handle);
    }
  }
}

/** @param before the handle of the rule that follows; undefined at the end of the chain */
export function addRule(
  batch: NftBatch,
  id: TableId,
  { key, chain, portSet, map, ...rule }: CompiledRule,
  before?: bigint,
): void {
  const expressions = rule.expressions.map((step) => {
    if (step.kind !== "lookup" || isNamedSet(step.set)) return step;
    const { elements, ...types } = step.set === MAP_NAME ? map! : portElements(portSet!);
    const set = { ...id, name: step.set, id: batch.messageCount + 1 };
    const flags = nft.NFT_SET_ANONYMOUS | nft.NFT_SET_CONSTANT | (step.set === MAP_NAME ? nft.NFT_SET_MAP : 0);
    batch.addSet({ ...set, ...types, flags, size: elements.length }).addElements(set, elements);
    return { ...step, setId: set.id };
  });
  const place = before === undefined ? "append" : "insert";
  batch.addRule({ ...id, chain, expressions, userdata: keyUserdata(key), position: before }, { place });
}

/** Prepares the wanted chains at their hooks. Those that have to go must be empty. */
function prepareChains(batch: NftBatch, id: TableId, wanted: CompiledTable, existing: ObservedTable | undefined): void {
  batch.addTable(id);
  const kept = new Map((existing?.chains ?? []).map((chain) => [chain.name, chain]));
  for (const [name, chain] of kept) {
    if (wanted.chains.has(name) && describeHook(wanted.chains.get(name)) === describeHook(chain.base)) continue;
    batch.deleteChain({ ...id, name });
    kept.delete(name);
  }
  for (const [name, base] of wanted.chains) {
    const samePolicy = (kept.get(name)?.base?.policy ?? "accept") === "accept";
    if (!kept.has(name) || !samePolicy) batch.addChain({ ...id, name, ...(base ? { base } : {}) });
  }
}

/** A set stays only under a rule that stays. Without one, another program may have changed it. */
function prepareSets(
  batch: NftBatch,
  id: TableId,
  { rules }: CompiledTable,
  existing: readonly string[],
  kept: ReadonlySet<string>,
): void {
  const staying = new Set(rules.flatMap(({ key, sets = [] }) => (kept.has(key) ? sets.map(({ name }) => name) : [])));
  for (const name of existing) if (!staying.has(name)) batch.deleteSet({ ...id, name });
  for (const set of rules.flatMap(({ sets = [] }) => sets)) {
    if (staying.has(set.name)) continue;
    staying.add(set.name);
    const { elements, ...definition } = set.definition();
    batch.addSet({ ...id, ...definition, id: batch.messageCount + 1 }).addElements({ ...id, name: set.name }, elements);
  }
}

function portElements({ protocol, ports }: PortSet): RuleMap {
  const keyType = concatenatedType(nft.KEY_TYPE_INET_PROTOCOL, nft.KEY_TYPE_INET_SERVICE);
  return { keyType, keyLength: 8, elements: ports.map((port) => ({ key: portKey(protocol, port) })) };
}
