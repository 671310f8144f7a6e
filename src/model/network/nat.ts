/** What the daemon, the migration and the diagnosis have to agree on about hosts behind 1:1 NAT. Pure. */
import { parseAddress } from "./address.js";
import { isPublicAddress, realmOf } from "./public-address.js";

/** The checksum of the UDP datagram within ESP covers the addresses, and a router cannot correct it. */
export const NO_IPSEC_THROUGH_NAT =
  "the node is behind NAT, where IPsec does not work and only WireGuard can encrypt (encryption=wireguard)";

/** Returns the IPv4 address of "ADDRESS" or "ADDRESS:PORT"; undefined for anything else, since only IPv4 is translated. */
export function ipv4Of(text = ""): string | undefined {
  const host = text.replace(/:\d+$/, "");
  return parseAddress(host)?.family === 4 && realmOf(host) ? host : undefined;
}

/** Whether a data path address that the host lacks counts as a router's. Any other is more likely a mistake. */
export function mayBeTranslated(dataPath: string, advertise: string): boolean {
  return ipv4Of(dataPath) !== undefined && (isPublicAddress(dataPath) || dataPath === ipv4Of(advertise));
}
