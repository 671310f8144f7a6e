/** Reads a host's routing rules and tables. The kernel says where a packet goes, but not by which rule. The module is pure. */

import { RT_TABLE_MAIN } from "../../../../native-bindings/route/constants.js";
import type { Route, Rule } from "../../../../native-bindings/route/index.js";
import { includes, rangeOf } from "../../../model/network/address.js";
import { isSpecificRoute } from "../../../model/network/gateway-subnet.js";

export interface Packet {
  readonly destination: string;
  readonly source?: string;
  /** Absent for a packet of the host's own programs. */
  readonly incomingLink?: string;
  readonly mark?: number;
}

const REJECTING: readonly string[] = ["blackhole", "unreachable", "prohibit"];

/**
 * Finds the rule that has decided about a packet.
 * @param table the one in which the kernel has found a route; undefined if it has rejected the packet
 */
export function decidingRule(
  rules: readonly Rule[],
  routes: () => readonly Route[],
  packet: Packet,
  table: number | undefined,
): Rule | undefined {
  const rejects = ({ action = "lookup", table: own }: Rule): boolean => {
    const [best] = routesTo(routes(), packet.destination).filter((route) => route.table === own);
    return REJECTING.includes(action === "lookup" ? (best?.type ?? "") : action);
  };
  return rules.find((rule) => matches(rule, packet) && (table === undefined ? rejects(rule) : rule.table === table));
}

function matches(rule: Rule, { source, destination, incomingLink = "lo", mark = 0 }: Packet): boolean {
  const { mark: wanted = 0, mask = rule.mark === undefined ? 0 : -1, invert = false } = rule;
  const isMatch =
    (rule.source === undefined || (source !== undefined && covers(rule.source, source))) &&
    (rule.destination === undefined || covers(rule.destination, destination)) &&
    (rule.incomingLink ?? incomingLink) === incomingLink &&
    rule.outgoingLink === undefined &&
    ((mark ^ wanted) & mask) === 0;
  return isMatch !== invert;
}

/**
 * Returns the indexes of the links by which a client's packets arrive: that of the narrowest route to it in any table,
 * or else those of the host's uplinks. A VPN that takes all outgoing traffic brings no clients.
 * @param uplinkTables the tables of the host's source routing
 */
export function arrivalLinks(routes: readonly Route[], client: string, uplinkTables: readonly number[]): number[] {
  const all = routesTo(routes, client).filter(({ type = "unicast" }) => type === "unicast");
  const isUplink = ({ destination, table = RT_TABLE_MAIN }: Route): boolean =>
    destination.endsWith("/0") && [RT_TABLE_MAIN, ...uplinkTables].includes(table);
  const narrowest = all.filter(
    ({ destination }) => isSpecificRoute(destination) && destination === all[0]!.destination,
  );
  // A VPN may announce the host's own LAN too.
  const ofMain = narrowest.filter(({ table = RT_TABLE_MAIN }) => table === RT_TABLE_MAIN);
  const chosen = [ofMain, narrowest, all.filter(isUplink)].find((some) => some.length > 0) ?? all;
  const hops = chosen.flatMap(({ linkIndex, nextHops = [] }) => [{ linkIndex }, ...nextHops]);
  return [...new Set(hops.flatMap(({ linkIndex }) => linkIndex ?? []))];
}

/** @returns the narrowest first */
function routesTo(routes: readonly Route[], address: string): readonly Route[] {
  const length = ({ destination }: Route): number => rangeOf(destination)!.length;
  return routes
    .filter(({ destination }) => covers(destination, address))
    .sort((a, b) => length(b) - length(a) || (a.priority ?? 0) - (b.priority ?? 0));
}

function covers(prefix: string, address: string): boolean {
  const range = rangeOf(prefix);
  return range !== undefined && includes(range, rangeOf(address)!);
}
