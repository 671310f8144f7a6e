/**
 * The host's rules for ports that are published on some addresses only. They name no address that the node has now, so they also hold for addresses and
 * interfaces that appear later.
 */
import type { Family } from "../../../../ipvs/family.js";
import type {
  PacketAction,
  PacketMatch,
  PacketRule,
  TransportProtocol,
} from "../../../../netns/packet-filter/rules.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { formatRange, includes, rangeOf } from "../../../model/network/address.js";
import { addressRange, isInterface } from "../../../model/ports/host-address.js";
import { RELAY_RANGE } from "./host-relay-rules.js";

/** Where the proxy for IPv6 clients connects to a restricted port, which need not be open on 127.0.0.1. Like that, only the host itself reaches it. */
export const PROXY_ADDRESS = "127.0.0.6";
const LOOPBACK = "127.0.0.0/8";
/** The addresses at which the relay also serves a native port, because the kernel forwards no packet of their clients. */
export const RELAYED_IPV6 = { loopback: "::1/128", linkLocal: "fe80::/10" } as const;

/** A restricted port, and the sandbox on the gateway bridge that it leads to. */
export interface RestrictedTarget {
  readonly protocol: TransportProtocol;
  readonly publishedPort: number;
  readonly addresses: readonly string[];
  /** The sandbox's address. */
  readonly address: string;
  /** Absent for the routing mesh, which keeps the port. */
  readonly targetPort?: number;
}

/** Connections that may reach a port: those that arrive from outside, or those of the host's own programs. */
interface TrafficOrigin {
  /** Part of a rule's key. */
  readonly name: string;
  readonly hook: "prerouting" | "output";
  readonly match: PacketMatch;
}

export function restrictedPortRules(targets: readonly RestrictedTarget[], family: Family = "ip"): PacketRule[] {
  const rules = new Map<string, { readonly rule: PacketRule; readonly ports: Set<number> }>();
  const add = (key: string, hook: PacketRule["hook"], match: PacketMatch, action: PacketAction, port: number) =>
    getOrAdd(rules, key, () => ({ rule: { key, hook, match, action }, ports: new Set<number>() })).ports.add(port);
  const known = new Map<string, readonly TrafficOrigin[]>();
  for (const { protocol, publishedPort, addresses, address, targetPort } of targets) {
    const origins = addresses.flatMap((one) => getOrAdd(known, one, () => originsOf(one, family)));
    if (origins.length === 0) continue;
    const to = `${protocol}/${address}`;
    // Ports that keep their numbers share their rules.
    const isMapped = targetPort !== undefined && targetPort !== publishedPort;
    const dnat = { kind: "dnat", address, ...(isMapped && { port: targetPort }) } as const;
    for (const { name, hook, match } of origins) {
      if (protocol === "sctp" && RELAY.some((one) => one.name === name)) continue;
      add(`only/${to}${isMapped ? `:${targetPort}` : ""}/${name}`, hook, { ...match, protocol }, dnat, publishedPort);
    }
    const inside = { destination: `${address}/32`, protocol, isTranslated: true } as const;
    add(`only/${to}/forward`, "forward", inside, { kind: "accept" }, targetPort ?? publishedPort);
  }
  return [...rules.values()].map(({ rule, ports }) => ({
    ...rule,
    match: { ...rule.match, destinationPorts: [...ports].sort((a, b) => a - b) },
  }));
}

/** The ways of the relay for IPv6 clients: for neighbours, and for all others. */
const RELAY: readonly TrafficOrigin[] = [
  { name: "proxy", hook: "output", match: { destination: `${PROXY_ADDRESS}/32` } },
  { name: "relay", hook: "output", match: { destination: RELAY_RANGE } },
];

/** Returns none for text that this release cannot read, which a row may hold. */
function originsOf(address: string, family: Family): readonly TrafficOrigin[] {
  const proxy = family === "ip" ? RELAY : [];
  if (address === "lo") return [{ name: "local/all", hook: "output", match: { destinationLocal: true } }];
  if (isInterface(address)) {
    // Keys have no capital letters.
    const name = `in/${address.replace(/[A-Z]/g, (letter) => `:${letter.toLowerCase()}`)}`;
    const match = { inInterface: address, notDestination: LOOPBACK, destinationLocal: true };
    return [{ name, hook: "prerouting", match }, ...proxy];
  }
  const range = addressRange(address);
  if (range?.family !== (family === "ip" ? 4 : 6)) return range ? proxy : [];
  if (Object.values(RELAYED_IPV6).some((relayed) => includes(rangeOf(relayed)!, range))) return [];
  const destination = formatRange(range);
  const match = { destination, destinationLocal: true };
  const local: TrafficOrigin = { name: `local/${destination}`, hook: "output", match };
  const loopback = rangeOf(LOOPBACK)!;
  if (includes(loopback, range)) return [local];
  // The kernel drops what comes from outside for a loopback address, but only after the translation.
  const outside = includes(range, loopback) ? { ...match, notDestination: LOOPBACK } : match;
  return [{ name: `in/${destination}`, hook: "prerouting", match: outside }, local];
}
