/**
 * The gateway bridge and the ingress network have IPv6 addresses that follow from their IPv4 ones, so nothing allocates, stores or announces them:
 * 172.18.0.2/16 is paired with fd3c:9a51:7be2::ac12:2/112. They never leave the cluster, so all clusters use the same unique local prefix (RFC 4193).
 */
import { readIpv4 } from "./ipv4.js";

const PREFIX = "fd3c:9a51:7be2::";
const PREFIX_BITS = 96;

/** The range of all paired addresses. */
export const PAIRED_RANGE = `${PREFIX}/${PREFIX_BITS}`;

/** Returns the IPv6 address that is paired with an IPv4 address, as RFC 5952 writes it; with a prefix length if `ipv4` has one. */
export function pairedIpv6(ipv4: string): string {
  const [address = "", length] = ipv4.split("/");
  const number = readIpv4(address) ?? 0;
  const high = Math.floor(number / 0x10000);
  const low = number % 0x10000;
  const groups = high > 0 ? [high, low] : low > 0 ? [low] : [];
  const paired = PREFIX + groups.map((group) => group.toString(16)).join(":");
  return length === undefined ? paired : `${paired}/${PREFIX_BITS + Number(length)}`;
}
