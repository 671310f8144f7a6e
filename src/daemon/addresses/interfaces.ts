/** Lists the host's interfaces, with the facts on which the choice of an address depends. */

import { RouteSocket } from "../../../native-bindings/index.js";
import { AF_INET, AF_INET6 } from "../../../native-bindings/libc.js";
import { rangeOf } from "../../model/network/address.js";
import { isPlaceholder } from "../../model/network/public-address.js";

export interface HostInterface {
  readonly name: string;
  /** The kind of link as the kernel names it; "" for a physical device, "loopback" for `lo`. */
  readonly kind: string;
  readonly isUp: boolean;
  readonly mtu: number;
  /** The addresses of the interface, including link-local ones: IPv4 first, each family in the kernel's order. */
  readonly addresses: readonly string[];
  /** Those of them that lead to no other host, and so are used only if the user writes them out. */
  readonly placeholders?: readonly string[];
}

/** A VPN gets its routes with its peers, and an address on a local link is routed through another one. */
const NEED_NO_ROUTES: readonly string[] = ["tun", "wireguard", "loopback", "dummy"];

/** Returns the interfaces of the network namespace that the thread is in. */
export function hostInterfaces(): readonly HostInterface[] {
  using socket = RouteSocket.open();
  const addresses = [AF_INET, AF_INET6].flatMap((family) => socket.addresses({ family }));
  return socket.links().map(({ name, kind, up, mtu, index }) => {
    const own = addresses.filter(({ linkIndex }) => linkIndex === index).map(({ address }) => address);
    const routes = () =>
      socket.routes({ linkIndex: index, type: "unicast" }).flatMap(({ destination }) => rangeOf(destination) ?? []);
    const placeholders = NEED_NO_ROUTES.includes(kind) ? [] : own.filter((one) => isPlaceholder(one, routes));
    return { name, kind, isUp: up, mtu, addresses: own, ...(placeholders.length > 0 && { placeholders }) };
  });
}
