/** Words what a node has found wrong with its routes, for `why`, `doctor` and `net check`. This module is pure. */
import { isIP } from "node:net";
import { RouteFault_Kind as Kind, type RouteFault } from "../../api/generated/tswarm/v1/network_report.js";
import { rangeOf } from "../../model/network/address.js";
import { CHOOSE_GATEWAY } from "../../model/network/gateway-subnet.js";
import { isInterface } from "../../model/ports/host-address.js";

/** An exception to one of these tables cannot be made by looking up the main table first. */
const TABLE_NAMES: Readonly<Record<number, string>> = { 254: "main", 255: "local" };

/** @param client as the sentence names it */
export function routeFaultText(fault: RouteFault, client = "outside clients"): string {
  const { kind, address, wantedLink, link, errorCode, rulePriority, table } = fault;
  if (kind === Kind.NO_FORWARDING) {
    return `the host does not forward IPv${isIP(address)} packets${wantedLink && ` that arrive on ${wantedLink}`}`;
  }
  if (kind === Kind.REVERSE_PATH) {
    return `rp_filter drops the packets of ${client} on ${wantedLink}, because the route back takes another interface`;
  }
  const what = kind === Kind.TO_TASKS ? `the packets for tasks (${address})` : `the answers of ${address} to ${client}`;
  const inTable = `table ${TABLE_NAMES[table] ?? table}`;
  const ofRule = `routing rule ${rulePriority}${table > 0 ? ` (${inTable})` : ""}`;
  const who = hasOwnRule(fault) ? ofRule : table > 0 ? `routing ${inTable}` : "the kernel";
  return link ? `${who} sends ${what} to ${link} instead of ${wantedLink}` : `${who} rejects ${what} with ${errorCode}`;
}

/** Returns the command that repairs it, if there is one. A node has chosen the texts, so they are checked. */
export function routeCommand(fault: RouteFault): string | undefined {
  const { kind, address, wantedLink, rulePriority } = fault;
  const isIpv6 = address.includes(":");
  if (kind === Kind.NO_FORWARDING && isInterface(wantedLink))
    return `sysctl -w net/ipv4/conf/${wantedLink}/forwarding=1`;
  if (kind === Kind.NO_FORWARDING) return `sysctl -w net.${isIpv6 ? "ipv6.conf.all.forwarding" : "ipv4.ip_forward"}=1`;
  if (kind === Kind.REVERSE_PATH) {
    return isInterface(wantedLink) ? `sysctl -w net/ipv4/conf/${wantedLink}/rp_filter=2` : undefined;
  }
  if (!hasOwnRule(fault) || !rulePriority || !/^[\da-f.:/]+$/.test(address) || !rangeOf(address)) return undefined;
  // The node copies a rule for a source address, so that it also holds for the answers of tasks.
  const match = `${kind === Kind.TO_TASKS ? "to" : "from"} ${address}`;
  return `ip ${isIpv6 ? "-6 " : ""}rule add ${match} lookup main priority ${rulePriority - 1}`;
}

export function routeRemedy(fault: RouteFault): string {
  const { kind, address, wantedLink, link } = fault;
  if (link === "")
    return routeCommand(fault) ?? 'look for the route that rejects the packets in "ip route show table all"';
  const words =
    kind === Kind.TO_TASKS
      ? `remove the route that "ip route show table all" has for that subnet, or ${CHOOSE_GATEWAY}`
      : `give ${address} a routing table with a default route by ${wantedLink}: ip rule add from ${address} lookup TABLE`;
  return routeCommand(fault) ?? words;
}

function hasOwnRule({ rulePriority, table }: RouteFault): boolean {
  return rulePriority !== undefined && !(table in TABLE_NAMES);
}
