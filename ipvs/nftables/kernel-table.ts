/** Reads the table of one address family back from the kernel. */

import { bytesToIp } from "../../native-bindings/address-text.js";
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import type { Expression } from "../../native-bindings/nftables/expression.js";
import type { Chain, Rule, SetDefinition, SetElement } from "../../native-bindings/nftables/objects.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
import type { Family } from "../family.js";
import { keyInFamily, portKeyOfNumbers } from "../frontends.js";
import { type Layout, markOfChain, type StaticSet, shardName, shardOfName, slotOfKey } from "./layout.js";
import { EMPTY_TABLE, type ServiceState, type TableState } from "./table-state.js";

export interface KernelTable {
  readonly exists: boolean;
  /** Whether the fixed sets, chains and rules are as this driver writes them, and the table has nothing else. */
  readonly intact: boolean;
  /** The numbers of the endpoints maps that exist. */
  readonly shards: ReadonlySet<number>;
  /** The table's content; empty when its sets are not of the expected form. */
  readonly state: TableState;
}

const ABSENT: KernelTable = { exists: false, intact: false, shards: new Set(), state: EMPTY_TABLE };
/** A mark that no service has, for an element that does not lead to a service's chain. */
const NO_SERVICE = 0;

/**
 * Reads the table of one address family.
 * @throws NetlinkError, NetlinkTransportError, NetlinkFormatError
 */
export function readTable(socket: NftSocket, layout: Layout): KernelTable {
  const { family, table: name } = layout.table;
  if (!socket.tables(family).some(({ table }) => table === name)) return ABSENT;
  const chains = socket.chains(family).filter(({ table }) => table === name);
  const sets = socket.sets(layout.table);
  const rules = rulesByChain(socket.rules(layout.table));
  const shards = new Set<number>();
  for (const { name } of sets) {
    const shard = shardOfName(name);
    if (shard !== undefined) shards.add(shard);
  }
  if (!setsIntact(layout, sets)) return { exists: true, intact: false, shards, state: EMPTY_TABLE };
  const elements = (set: string) => socket.elements({ ...layout.table, name: set });
  const textOf = ({ key }: SetElement) => keyText(key, layout.family);
  const verdicts = (set: StaticSet) => new Map(elements(set).map((one) => [textOf(one), targetMark(one)]));
  const keys = (set: StaticSet) => new Set(elements(set).map(textOf));
  return {
    exists: true,
    intact: chainsIntact(layout, chains, rules),
    shards,
    state: {
      services: readServices(layout, chains, rules, shards, elements),
      virtualServices: verdicts("virtual-services"),
      publishedServices: verdicts("published-services"),
      virtualAddresses: keys("virtual-addresses"),
      refusedPorts: keys("refused-ports"),
    },
  };
}

function readServices(
  layout: Layout,
  chains: readonly Chain[],
  rules: ReadonlyMap<string, readonly Rule[]>,
  shards: ReadonlySet<number>,
  elements: (set: string) => readonly SetElement[],
): TableState["services"] {
  const services = new Map<number, { -readonly [K in keyof ServiceState]: ServiceState[K] } & { slots: string[] }>();
  for (const { name } of chains) {
    const mark = markOfChain(name);
    if (mark !== undefined)
      services.set(mark, { chain: true, slots: [], ...readRule(layout, mark, rules.get(name) ?? []) });
  }
  for (const shard of shards) {
    for (const { key, value } of elements(shardName(shard))) {
      if (!key || !value) continue;
      const { mark, index } = slotOfKey(shard, Buffer.from(key).readUInt32LE());
      let service = services.get(mark);
      if (!service) {
        service = { id: "", chain: false, modulus: 0, slots: [] };
        services.set(mark, service);
      }
      service.slots[index] = bytesToIp(value);
    }
  }
  return services;
}

/**
 * Reads the rule of a service's chain. Unless the chain has exactly one rule, and it is ours, the modulus is 0, which no service
 * wants.
 */
function readRule(
  layout: Layout,
  mark: number,
  rules: readonly Rule[],
): Pick<ServiceState, "id" | "modulus" | "isHashed"> {
  const [rule] = rules;
  const id = decodeComment(rule?.userdata) ?? "";
  const selector = rule?.expressions.find((expression) => expression.kind === "numgen" || expression.kind === "hash");
  if (!rule || rules.length !== 1 || !selector) return { id, modulus: 0 };
  const { modulus } = selector;
  const isHashed = selector.kind === "hash";
  if (!sameExpressions(layout.serviceRule(mark, modulus, isHashed), rule.expressions)) return { id, modulus: 0 };
  return { id, modulus, ...(isHashed ? { isHashed } : {}) };
}

function targetMark({ verdict }: SetElement): number {
  return verdict?.kind === "goto" ? (markOfChain(verdict.chain) ?? NO_SERVICE) : NO_SERVICE;
}

/** Converts an element's key to text; the inverse of encodeKey in transaction.ts. */
export function keyText(key: Uint8Array | undefined, family: Family = "ip"): string {
  if (key?.length === 4 || key?.length === 16) return bytesToIp(key);
  if (key?.length !== 8) return "";
  return keyInFamily(portKeyOfNumbers(key[0]!, (key[4]! << 8) | key[5]!), family);
}

export function rulesByChain(rules: readonly Rule[]): Map<string, Rule[]> {
  const byChain = new Map<string, Rule[]>();
  for (const rule of rules) {
    const list = byChain.get(rule.chain);
    if (list) list.push(rule);
    else byChain.set(rule.chain, [rule]);
  }
  return byChain;
}

function setsIntact({ plainSets, shardSet }: Layout, sets: readonly SetDefinition[]): boolean {
  const found = new Map(sets.map((set) => [set.name, set]));
  if (!plainSets.every((wanted) => sameSet(wanted, found.get(wanted.name)))) return false;
  const plain = new Set<string>(plainSets.map(({ name }) => name));
  return sets.every((set) => {
    const shard = shardOfName(set.name);
    return plain.has(set.name) || (shard !== undefined && sameSet(shardSet(shard), set));
  });
}

export function sameSet(wanted: SetDefinition, found: SetDefinition | undefined): boolean {
  return (
    found !== undefined &&
    found.flags === wanted.flags &&
    found.keyLength === wanted.keyLength &&
    found.dataType === wanted.dataType
  );
}

export function chainsIntact(
  { plainChains }: Pick<Layout, "plainChains">,
  chains: readonly Chain[],
  rules: ReadonlyMap<string, readonly Rule[]>,
): boolean {
  const found = new Map(chains.map((chain) => [chain.name, chain]));
  const plain = plainChains.every(({ chain, rules: wanted }) => {
    const existing = found.get(chain.name);
    const has = rules.get(chain.name) ?? [];
    return (
      existing !== undefined &&
      existing.base?.type === chain.base?.type &&
      existing.base?.hook === chain.base?.hook &&
      existing.base?.priority === chain.base?.priority &&
      (existing.base?.policy ?? "accept") === "accept" &&
      has.length === wanted.length &&
      wanted.every((expressions, index) => sameExpressions(expressions, has[index]!.expressions))
    );
  });
  const names = new Set(plainChains.map(({ chain }) => chain.name));
  return plain && chains.every(({ name }) => names.has(name) || markOfChain(name) !== undefined);
}

/** Whether the kernel's expressions contain at least the wanted ones. The kernel also reports defaults that were not written. */
function sameExpressions(wanted: readonly Expression[], found: readonly Expression[]): boolean {
  return (
    wanted.length === found.length && wanted.every((expression, index) => containsFields(found[index], expression))
  );
}

function containsFields(found: unknown, wanted: unknown): boolean {
  if (wanted instanceof Uint8Array) return found instanceof Uint8Array && Buffer.compare(wanted, found) === 0;
  if (typeof wanted !== "object" || wanted === null) return found === wanted;
  if (typeof found !== "object" || found === null) return false;
  return Object.entries(wanted).every(([field, value]) =>
    containsFields((found as Record<string, unknown>)[field], value),
  );
}
