/**
 * Makes the answers of published ports follow the host's source routing, such as `ip rule add from ADDRESS table 200`.
 * An answer is routed while it still has its sandbox's address, so no such rule matches it. Each gets a copy that
 * matches a mark instead, which the connections to that address have. The module is pure.
 */

import type { Rule } from "../../../../native-bindings/route/index.js";
import type { PacketRule } from "../../../../netns/packet-filter/rules.js";
import { MAIN_TABLE } from "../../../../overlay/expected-objects.js";
import { includes, rangeAround, rangeOf } from "../../../model/network/address.js";

export interface HostAddress {
  readonly address: string;
  readonly link: string;
}

/** An address of the host that has routing rules of its own. */
export interface Uplink extends HostAddress {
  readonly mark: number;
  readonly copies: readonly Rule[];
}

/** These marks have none of the bits that Tailscale, Kubernetes and wg-quick look for. */
const MARKS = { first: 0x41000000, count: 256 } as const;
/** The protocol by which our routing rules are recognized. include/uapi/linux/rtnetlink.h gives it to nobody. */
export const RULE_PROTOCOL = 116;

/** @param rules the host's rules of one family, in their order @param addresses those of the same family */
export function planUplinks(rules: readonly Rule[], addresses: readonly HostAddress[], bridge: string): Uplink[] {
  const bySource = rules.filter(isSourceRule);
  const taken = new Set<number>();
  return addresses.flatMap(({ address, link }) => {
    const range = rangeOf(address)!;
    const own = bySource.filter(({ source }) => includes(rangeAround(source!)!, range));
    if (own.length === 0 || link === bridge || taken.size === MARKS.count) return [];
    // Open connections keep their marks, so a mark follows from the address and not from its place in the list.
    let number = Number(range.first % 251n);
    while (taken.has(number)) number = (number + 1) % MARKS.count;
    taken.add(number);
    const mark = MARKS.first + number;
    const copies = own.map(({ family, priority = 0, table, destination, suppressLength }): Rule => {
      return { family, priority, table, destination, suppressLength, incomingLink: bridge, mark };
    });
    return { address, link, mark, copies };
  });
}

/** Returns all routing rules that the uplinks of one family need. @param subnet that of the gateway bridge */
export function routingRules(uplinks: readonly Uplink[], subnet: string): Rule[] {
  const copies = uplinks.flatMap((uplink) => uplink.copies);
  if (copies.length === 0) return [];
  // A rule for a whole prefix would also send back out what the uplink's router and neighbours send to a published port.
  const priority = Math.max(1, Math.min(...copies.map((copy) => copy.priority!)) - 1);
  const toTasks: Rule = { priority, destination: subnet, table: MAIN_TABLE };
  return [toTasks, ...copies].map((rule) => ({ ...rule, protocol: RULE_PROTOCOL }));
}

/** Whether the rule applies to all that the host's own programs send from some addresses. */
function isSourceRule({ source, action, incomingLink = "lo", ...rule }: Rule): boolean {
  const isNarrower = rule.invert || rule.mask || rule.outgoingLink || rule.hasOtherConditions;
  return source !== undefined && action === "lookup" && incomingLink === "lo" && !isNarrower;
}

/** A connection that the operator's rules have marked keeps that mark. */
export function uplinkRules(bridge: string, uplinks: readonly Uplink[]): PacketRule[] {
  if (uplinks.length === 0) return [];
  const notes = uplinks.map(
    ({ address, link, mark }): PacketRule => ({
      key: `uplink/note/${mark.toString(16)}`,
      hook: "forward",
      stage: "filter",
      match: { inInterface: link, outInterface: bridge, originalDestination: address, connectionMark: { value: 0 } },
      action: { kind: "connection-mark", value: mark },
    }),
  );
  const match = { inInterface: bridge, connectionMark: { value: MARKS.first, mask: 2 ** 32 - MARKS.count } };
  return [...notes, { key: "uplink/restore", hook: "prerouting", match, action: { kind: "restore-mark" } }];
}
