/** Reads what the rules with the actions `count` and `record` have counted. A rule that is written again begins at 0. */
import { bytesToIp } from "../../native-bindings/address-text.js";
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import type { LazyRule } from "../../native-bindings/nftables/object-reader.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
import { RECORD_TIMEOUT_MS, recordSet } from "./address-set.js";
import { baseChainName } from "./nftables-compile.js";
import { DEFAULT_TABLE } from "./nftables-filter.js";
import type { PacketRules, RuleFamily } from "./rules.js";
import { hookStageOf } from "./stage.js";

/** @returns a function that gives the counts of the rule with a key @throws NetlinkError, NetlinkTransportError */
export function readCounts(socket: NftSocket, family: RuleFamily): (key: string, unit: "packets" | "bytes") => number {
  const rules = socket.lazyRules({ family, table: DEFAULT_TABLE });
  const keys = rules.map(({ userdata }) => decodeComment(userdata));
  // A list of ports may have become several rules.
  return (key, unit) => rules.reduce((sum, rule, at) => sum + (keys[at] === key ? counterOf(rule, unit) : 0), 0);
}

export interface RuleCount {
  /** A rule that is written again gets another one, unless its table is new too. */
  readonly handle: bigint;
  readonly packets: number;
}

/**
 * Reads only the chains of some rules, whose keys differ in the two families.
 * @returns the counts of those that the kernel has, by their keys
 * @throws NetlinkError, NetlinkTransportError
 */
export function readRuleCounts(socket: NftSocket, rules: PacketRules): ReadonlyMap<string, RuleCount> {
  const keys = new Set(rules.map(({ key }) => key));
  const counts = new Map<string, RuleCount>();
  for (const family of ["ip", "ip6"] as const) {
    const own = rules.filter((rule) => (rule.family ?? "ip") === family);
    for (const chain of new Set(own.map((rule) => baseChainName(hookStageOf(rule)!)))) {
      for (const rule of socket.lazyRules({ family, table: DEFAULT_TABLE }, chain)) {
        const key = decodeComment(rule.userdata) ?? "";
        if (!keys.has(key)) continue;
        counts.set(key, { handle: rule.handle, packets: (counts.get(key)?.packets ?? 0) + counterOf(rule, "packets") });
      }
    }
  }
  return counts;
}

function counterOf(rule: LazyRule, unit: "packets" | "bytes"): number {
  return rule.expressions().reduce((sum, step) => sum + (step.kind === "counter" ? Number(step[unit]) : 0), 0);
}

export interface PacketRecord {
  readonly address: string;
  /** The number of the IP protocol. */
  readonly protocol: number;
  /** Has a meaning only for a protocol with ports. */
  readonly port: number;
  readonly packets: number;
  /** The time since the last of them. */
  readonly ageMs: number;
}

/** Returns what a rule has recorded in the last seconds. @throws NetlinkError, with ENOENT while the rule is missing */
export function readRecords(socket: NftSocket, family: RuleFamily, ruleKey: string): readonly PacketRecord[] {
  return socket.elements({ family, table: DEFAULT_TABLE, name: recordSet(ruleKey, family).name }).map((element) => {
    const key = Buffer.from(element.key!);
    return {
      address: bytesToIp(key.subarray(0, -8)),
      protocol: key.at(-8)!,
      port: key.readUInt16BE(key.length - 4),
      packets: Number(element.counter?.packets ?? 0),
      ageMs: RECORD_TIMEOUT_MS - (element.expiresInMs ?? 0),
    };
  });
}
