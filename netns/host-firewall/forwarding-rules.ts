/** Plans the rules that keep a host with forwarding from being a router. The function is pure. */
import type { PacketMatch, PacketRule, PacketRules, RuleFamily } from "../packet-filter/rules.js";
import { isInterfaceName } from "../packet-filter/validate.js";

export interface HostLinks {
  /** Bridges that connect only tasks, containers and virtual machines of this host. Their owners filter what passes them. */
  readonly guestBridges: readonly string[];
  /** All other links. */
  readonly others: readonly { readonly name: string; readonly isBridge: boolean }[];
}

/** The names that a Docker Engine gives its bridges. They pass before they exist, since a container may send at once. */
const ENGINE_BRIDGE = "docker0";
const ENGINE_PREFIX = "br-";

/** Drops every forwarded packet that neither comes from a guest nor goes to one. */
export function forwardingRules({ guestBridges, others }: HostLinks, family: RuleFamily = "ip"): PacketRules {
  const named = others.filter(({ name }) => isInterfaceName(name));
  const awaited = named.some(({ name }) => name === ENGINE_BRIDGE) ? [] : [ENGINE_BRIDGE];
  const guests = [...new Set([...guestBridges.filter(isInterfaceName), ...awaited])].sort();
  const bothWays = (name: string): PacketMatch[] => [{ inInterface: name }, { outInterface: name }];
  // With br_netfilter, frames that a bridge only switches pass this hook too.
  const switched = named
    .filter(({ isBridge }) => isBridge)
    .map(({ name }) => ({ inInterface: name, outInterface: name }));
  const namesakes = named.filter(({ name }) => name.startsWith(ENGINE_PREFIX)).flatMap(({ name }) => bothWays(name));
  const all = [
    ...rules("guests", "accept", guests.flatMap(bothWays)),
    ...rules("switched", "accept", switched),
    ...rules("not-engine", "drop", namesakes),
    ...rules("engine", "accept", bothWays(`${ENGINE_PREFIX}*`)),
    ...rules("others", "drop", [{}]),
  ];
  return family === "ip" ? all : all.map((rule) => ({ ...rule, key: `${rule.key}/${family}`, family }));
}

function rules(name: string, kind: "accept" | "drop", matches: readonly PacketMatch[]): PacketRule[] {
  return matches.map((match, at) => ({
    key: `forwarding/${name}/${at + 1}`,
    hook: "forward",
    match,
    action: { kind },
  }));
}
