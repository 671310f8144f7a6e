/**
 * Keeps the sets in ipset, for kernels without nf_tables. A few iptables rules use them, in the chains of mark-rules.ts:
 *
 * ```
 * -A TSWARM-LB-CALL ! -p udp -j SET --map-set tswarm-virtual-marks dst --map-mark
 * -A TSWARM-LB-CALL -p udp -j SET --map-set tswarm-virtual-udp-marks dst --map-mark
 * -A TSWARM-LB-ARRIVE -j SET --map-set tswarm-published-marks dst,dst --map-mark
 * -A TSWARM-LB-REFUSE -m set --match-set tswarm-virtual-addresses dst -j TSWARM-LB-NOW
 * -A TSWARM-LB-REFUSE -m set --match-set tswarm-refused-ports dst,dst -j TSWARM-LB-NOW
 * ```
 */
import type { IpsetDefinition, IpsetEntry, IpsetOperation } from "../../native-bindings/ipset/codec.js";
import { LoadBalancerWriteError } from "../errors.js";
import { AF, type Family } from "../family.js";
import { familyOfPortKey, keyInFamily, PROTOCOL_NUMBERS, portKeyOfNumbers, portOfKey } from "../frontends.js";
import {
  FORWARDED_MARK_CHAIN,
  FORWARDED_RULES,
  INPUT_FILTER_CHAIN,
  OUTPUT_MARK_CHAIN,
  type OwnChain,
  PREROUTING_MARK_CHAIN,
  REJECT_CHAIN,
  REJECT_RULES,
} from "./mark-rules.js";
import { frontendsOfSets, MARK_SETS, type MarkSet, type SetChange, type SetStore } from "./mark-sets.js";

/** No type of set has protocol and port alone for a key, and a prefix cannot be /0. So a port has an entry for each half of all addresses. */
const HALVES: Readonly<Record<Family, readonly string[]>> = { ip: ["0.0.0.0", "128.0.0.0"], ip6: ["::", "8000::"] };

export const IPSET_SETS: SetStore = {
  read(kernel, family) {
    const sets = MARK_SETS[family];
    const listed = kernel.ipset.entries(sets.map(({ name }) => nameOf(name, family)));
    const listOf = ({ name }: MarkSet) => listed.get(nameOf(name, family)) ?? [];
    const marksOf = (set: MarkSet) =>
      new Map(listOf(set).map((entry) => [keyInFamily(keyOf(entry), family), entry.mark ?? 0]));
    const isWhole = (set: MarkSet) => {
      const written = [...marksOf(set)].flatMap(([key, mark]) => entriesFor(set, key, mark));
      return describeEntries(written) === describeEntries(listOf(set));
    };
    return {
      exists: listed.size > 0,
      intact: listed.size === sets.length && sets.filter(({ key }) => key === "port").every(isWhole),
      frontends: frontendsOfSets(family, marksOf),
    };
  },

  write(kernel, change) {
    const refusals = kernel.ipset
      .write(operationsOf(change))
      .filter(({ code }) => change.action !== "remove" || code !== "ENOENT")
      .map(({ message }) => message);
    if (refusals.length > 0) throw new LoadBalancerWriteError("ipvs", refusals);
  },
};

/** The rules of each chain, in the words of `iptables-save`. They never change. */
export function ipsetRules(family: Family): ReadonlyMap<OwnChain, readonly string[]> {
  const mark = (set: MarkSet["name"], key: string) => `-j SET --map-set ${nameOf(set, family)} ${key} --map-mark`;
  const refuse = (set: MarkSet["name"], key: string) =>
    `-m set --match-set ${nameOf(set, family)} ${key} -j ${REJECT_CHAIN.name}`;
  return new Map([
    [OUTPUT_MARK_CHAIN, [`! -p udp ${mark("virtual-marks", "dst")}`, `-p udp ${mark("virtual-udp-marks", "dst")}`]],
    [FORWARDED_MARK_CHAIN, FORWARDED_RULES],
    [PREROUTING_MARK_CHAIN, [mark("published-marks", "dst,dst")]],
    [REJECT_CHAIN, REJECT_RULES[family]],
    [INPUT_FILTER_CHAIN, [refuse("virtual-addresses", "dst"), refuse("refused-ports", "dst,dst")]],
  ]);
}

/** There are no transactions, so additions come first: a port is never between being marked and being refused. */
function operationsOf({ family, action, entries }: SetChange): IpsetOperation[] {
  const kinds = ({ update: [], rebuild: ["create", "flush"], remove: ["destroy"] } as const)[action];
  const operations = (kind: "add" | "delete", set: MarkSet, key: string, mark?: number) =>
    entriesFor(set, key, mark).map((entry) => ({ kind, set: definitionOf(set, family), entry }));
  return [
    ...kinds.flatMap((kind) => MARK_SETS[family].map((set) => ({ kind, set: definitionOf(set, family) }))),
    ...entries.flatMap(({ set, added }) => [...added].flatMap(([key, mark]) => operations("add", set, key, mark))),
    ...entries.flatMap(({ set, added, deleted }) =>
      deleted.filter((key) => !added.has(key)).flatMap((key) => operations("delete", set, key)),
    ),
  ];
}

function nameOf(name: MarkSet["name"], family: Family): string {
  return `tswarm${family === "ip6" ? "6" : ""}-${name}`;
}

function definitionOf({ name, key, hasMarks }: MarkSet, family: Family): IpsetDefinition {
  return {
    name: nameOf(name, family),
    type: key === "port" ? "hash:net,port" : "hash:ip",
    family: AF[family],
    hasMarks,
  };
}

function entriesFor(set: MarkSet, key: string, mark: number | undefined): IpsetEntry[] {
  const value = set.hasMarks && mark !== undefined ? { mark } : {};
  if (set.key === "address") return [{ address: key, ...value }];
  const { protocol, port: number } = portOfKey(key);
  const port = { prefixLength: 1, protocol: PROTOCOL_NUMBERS[protocol], number };
  return HALVES[familyOfPortKey(key)].map((address) => ({ address, port, ...value }));
}

function keyOf({ address, port }: IpsetEntry): string {
  return port ? portKeyOfNumbers(port.protocol, port.number) : address;
}

function describeEntries(entries: readonly IpsetEntry[]): string {
  return entries
    .map(({ address, port, mark = 0 }) => [address, port?.prefixLength, port?.protocol, port?.number, mark].join())
    .sort()
    .join(" ");
}
