/** Decides at which of the host's IPv6 addresses the proxy listens for ports that are published on some addresses only. The module is pure. */

import { getOrAdd } from "../../async/get-or-add.js";
import { formatIp } from "../../model/network/address.js";
import { coversAddress, type InterfaceAddress, isInterface } from "../../model/ports/host-address.js";
import type { BoundPort } from "./port-proxy.js";

export interface Ipv6Address extends InterfaceAddress {
  readonly interfaceIndex: number;
  readonly scope: "global" | "link" | "host";
  /** False until duplicate address detection has passed: no socket can be bound to it. */
  readonly isUsable: boolean;
}

export interface AddressedPort {
  readonly protocol: string;
  readonly publishedPort: number;
  readonly addresses?: readonly string[];
}

/** The limit on these listeners, of which a port has one for each address. Ports beyond it stay closed to IPv6 clients. */
const MAX_LISTENERS = 65_536;
/** The scope of an address that is valid beyond its link, see IPV6_ADDR_SCOPE_MASK of include/net/ipv6.h. */
export const GLOBAL_SCOPE = "00";
const SCOPES: Readonly<Record<string, Ipv6Address["scope"]>> = { [GLOBAL_SCOPE]: "global", "10": "host", "20": "link" };
/** IFA_F_TENTATIVE of include/uapi/linux/if_addr.h. */
const TENTATIVE = 0x40;

/** Reads /proc/net/if_inet6: `address index prefix-length scope flags name`, in hexadecimal. */
export function parseIpv6Addresses(table: string): readonly Ipv6Address[] {
  return [...table.matchAll(/^(\w{32}) +(\w+) +\w+ +(\w+) +(\w+) +(\S+)$/gm)].map(
    ([, address, index, scope, flags, interfaceName]) => ({
      address: formatIp(6, BigInt(`0x${address}`)),
      interfaceName: interfaceName!,
      interfaceIndex: Number.parseInt(index!, 16),
      scope: SCOPES[scope!] ?? "global",
      isUsable: (Number.parseInt(flags!, 16) & TENTATIVE) === 0,
    }),
  );
}

/** Returns a listener for each TCP and UDP port and each address that it is published on. */
export function restrictedListeners(
  ports: readonly AddressedPort[],
  own: readonly Ipv6Address[],
): readonly BoundPort[] {
  const listeners = new Map<string, BoundPort>();
  const known = new Map<string, readonly Place[]>();
  for (const { protocol, publishedPort: port, addresses = [] } of ports) {
    if ((protocol !== "tcp" && protocol !== "udp") || listeners.size >= MAX_LISTENERS) continue;
    for (const place of getOrAdd(known, addresses.join(), () => placesOf(addresses, own))) {
      listeners.set(`${protocol} ${port} ${place.address} ${place.interfaceIndex}`, { protocol, port, ...place });
    }
  }
  return [...listeners.values()];
}

type Place = Pick<BoundPort, "address" | "interfaceIndex">;

function placesOf(addresses: readonly string[], own: readonly Ipv6Address[]): readonly Place[] {
  return own.flatMap((one) => {
    const covering = one.isUsable ? addresses.filter((address) => coversAddress(address, one)) : [];
    const { address, interfaceIndex, scope } = one;
    const isOfInterface = scope === "link" || (scope === "global" && covering.every(isInterface));
    return covering.length === 0 ? [] : { address, ...(isOfInterface && { interfaceIndex }) };
  });
}
