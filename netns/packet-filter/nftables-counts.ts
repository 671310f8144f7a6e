/** Reads what the rules with the action `count` have counted. A rule that is written again begins at 0. */
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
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
