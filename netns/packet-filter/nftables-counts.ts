/** Reads what the rules with the actions `count` and `record` have counted. A rule that is written again begins at 0. */
import { bytesToIp } from "../../native-bindings/address-text.js";
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
import { recordSet } from "./address-set.js";
import { DEFAULT_TABLE } from "./nftables-filter.js";
import type { RuleFamily } from "./rules.js";

/** @returns a function that gives the counts of the rule with a key @throws NetlinkError, NetlinkTransportError */
export function readCounts(socket: NftSocket, family: RuleFamily): (key: string, unit: "packets" | "bytes") => number {
  const rules = socket.lazyRules({ family, table: DEFAULT_TABLE });
  const keys = rules.map(({ userdata }) => decodeComment(userdata));
  // A list of ports may have become several rules.
  return (key, unit) =>
    rules
      .flatMap((rule, at) => (keys[at] === key ? rule.expressions() : []))
      .reduce((sum, expression) => sum + (expression.kind === "counter" ? Number(expression[unit]) : 0), 0);
}

export interface PacketRecord {
  readonly address: string;
  /** The number of the IP protocol. */
  readonly protocol: number;
  /** Has a meaning only for a protocol with ports. */
  readonly port: number;
  readonly packets: number;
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
    };
  });
}
