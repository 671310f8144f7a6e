/**
 * Recognizes the UDP flows that began while the host's rules were missing. Only a flow's first packet is translated, so
 * they stay dead for as long as their senders continue. The module is pure.
 */
import { IPPROTO_UDP, IPS_DST_NAT, IPS_SRC_NAT } from "../../../../native-bindings/conntrack/constants.js";
import type { ConntrackEntry } from "../../../../native-bindings/conntrack/index.js";
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { includes, rangeOf } from "../../../model/network/address.js";

/** @param rules the host's rules of one family @param isLocal returns whether the host has an address */
export function missedBy(
  rules: PacketRules,
  isLocal: (address: string) => boolean,
): (flow: Pick<ConntrackEntry, "original" | "status">) => boolean {
  const published = rules.flatMap(({ match, action }) =>
    action.kind === "dnat" && match.protocol === "udp"
      ? { match, to: action.address, ports: new Set(match.destinationPorts) }
      : [],
  );
  const tasks = rules.find(({ action, match }) => action.kind === "masquerade" && match.source)?.match.source;
  return ({ original: { protocol, source, destination, destinationPort = 0 }, status }) => {
    if (protocol !== IPPROTO_UDP || status & (IPS_SRC_NAT | IPS_DST_NAT)) return false;
    if (!isLocal(destination)) return isIn(tasks, source) && !isIn(tasks, destination);
    const rule = published.find(
      ({ match, ports }) =>
        ports.has(destinationPort) &&
        (match.destination === undefined || isIn(match.destination, destination)) &&
        !isIn(match.notDestination, destination),
    );
    return rule !== undefined && rule.to !== destination;
  };
}

function isIn(prefix: string | undefined, address: string): boolean {
  return prefix !== undefined && includes(rangeOf(prefix)!, rangeOf(address)!);
}
