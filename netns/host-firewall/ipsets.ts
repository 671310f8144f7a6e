/** Looks up addresses in the IP sets of the network namespace that the calling thread is in. */
import { IpsetSocket } from "../../native-bindings/ipset/socket.js";
import { NetlinkError } from "../../native-bindings/netlink/errors.js";
import type { Decidable } from "./evaluate.js";

/** The types whose key is one address. CrowdSec, fail2ban and firewalld keep their bans in these. */
const ADDRESS_TYPES: readonly string[] = ["hash:ip", "hash:net", "bitmap:ip"];

/** @returns undefined for a set of another type, and for one that has just been destroyed */
export function isInIpset(name: string, address: string): Decidable {
  using socket = IpsetSocket.open();
  try {
    return ADDRESS_TYPES.includes(socket.typeOf(name)) ? socket.has(name, address) : undefined;
  } catch (error) {
    if (error instanceof NetlinkError) return undefined;
    throw error;
  }
}
