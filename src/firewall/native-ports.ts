/** Compares what the host's IPv6 rules do with the clients of a port when it is relayed, past the input chain, and when it is native, past the forward chain. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { RouteSocket } from "../../native-bindings/route/index.js";
import { firewallsOf, type ObservedFirewall, readRuleset, withOurs } from "../../netns/host-firewall/firewalls.js";
import { nftRuleTexts } from "../../netns/host-firewall/nftables-text.js";
import { outerAddresses } from "../../netns/host-firewall/other-bridges.js";
import { PacketFilterError } from "../../netns/packet-filter/rules.js";
import { pairedIpv6 } from "../../overlay/paired-ipv6.js";
import type { NativePort, NativePortChange } from "../api/generated/tswarm/v1/probe.js";
import { scopeOf } from "../model/network/address.js";
import { coversAddress } from "../model/ports/host-address.js";
import { closingRule, type InterfaceAddress, isMoreOpen, outcomeOf, type Path, rangesOn } from "./outcome.js";

export interface Ipv6Host {
  readonly firewalls: readonly ObservedFirewall[];
  readonly hostAddresses: readonly InterfaceAddress[];
  /** The gateway bridge, with an address that stands for those of its sandboxes. */
  readonly bridge: InterfaceAddress;
}

/** Reads the network namespace that the calling thread is in. @throws PacketFilterError, NetlinkError */
export function observeIpv6Host(bridge: string): Ipv6Host {
  using socket = RouteSocket.open();
  const hostAddresses = interfaceAddresses(bridge).filter(({ address }) => address.includes(":"));
  const index = socket.links().find(({ name }) => name === bridge)?.index;
  const own = socket.addresses().find(({ linkIndex }) => linkIndex === index)?.address ?? "0.0.0.1";
  const rules = hostAddresses.length > 0 ? readRuleset("ip6", bridge, ruleTexts) : undefined;
  return {
    firewalls: rules ? firewallsOf(rules, (table) => withOurs(table, bridge)) : [],
    hostAddresses,
    bridge: { link: bridge, address: pairedIpv6(own) },
  };
}

/** A host need not have nft(8). Its rules are then named by their numbers. */
export function ruleTexts(...table: Parameters<typeof nftRuleTexts>): ReturnType<typeof nftRuleTexts> {
  try {
    return nftRuleTexts(...table);
  } catch (error) {
    if (error instanceof PacketFilterError) return new Map();
    throw error;
  }
}

/** Returns the addresses of both families at which other hosts reach this one. @throws NetlinkError */
export function interfaceAddresses(bridge: string): readonly InterfaceAddress[] {
  return [...outerAddresses(bridge, "ip"), ...outerAddresses(bridge, "ip6")].flatMap(({ link, address }) =>
    scopeOf(address) === "global" ? { link, address } : [],
  );
}

/** Returns a change for each port. Other work runs between them, since a long ruleset takes milliseconds for each. */
export async function nativePortChanges(host: Ipv6Host, ports: readonly NativePort[]): Promise<NativePortChange[]> {
  const changes: NativePortChange[] = [];
  for (const port of ports) changes.push(await nextTurn(changeOf(host, port)));
  return changes;
}

function changeOf({ firewalls, hostAddresses, bridge }: Ipv6Host, native: NativePort): NativePortChange {
  const { publishedPort, targetPort, addresses } = native;
  const protocol = native.protocol as Path["port"]["protocol"];
  const isOpenAt = ({ link, address }: InterfaceAddress) =>
    addresses.length === 0 || addresses.some((one) => coversAddress(one, { interfaceName: link, address }));
  const change = { bypassedRule: "", closingRule: "" };
  for (const hostAddress of hostAddresses.filter(isOpenAt)) {
    const relayed: Path = { firewalls, hostAddress, port: { protocol, port: publishedPort }, target: undefined };
    const forwarded: Path = { ...relayed, target: { ...bridge, port: targetPort } };
    for (const { sample } of rangesOn([relayed, forwarded], []).all) {
      const before = outcomeOf(relayed, sample);
      const after = outcomeOf(forwarded, sample);
      if (isMoreOpen(after, before)) change.bypassedRule ||= closingRule(before);
      if (after.state === "closed" && before.state !== "closed") change.closingRule ||= closingRule(after);
    }
  }
  return change;
}
