/**
 * Reads a link's IPv6 settings from its message (`IFLA_AF_SPEC`, `IFLA_INET6_CONF`). They are those of /proc/sys/net/ipv6/conf,
 * without having to open a file for each. The message has them as an array of i32, indexed by the numbers of
 * include/uapi/linux/ipv6.h.
 */
import { AF_INET6 } from "../libc.js";
import { type Attributes, parseAttributes } from "../netlink/message-reader.js";
import * as rt from "./constants.js";

/** The position of each setting in the array, by the name of its file. Only the settings that are needed are listed. */
const POSITIONS = {
  accept_ra: 3,
  accept_redirects: 4,
  autoconf: 5,
  dad_transmits: 6,
  disable_ipv6: 26,
  accept_dad: 27,
  addr_gen_mode: 47,
} as const;

/** IPv6 settings of a link; those that an older kernel does not report are absent. */
export type Ipv6Settings = Readonly<Partial<Record<keyof typeof POSITIONS, number>>>;

/**
 * Reads the IPv6 settings from a link's attributes.
 * @returns undefined for a link without IPv6, because its MTU is too small or the kernel has no IPv6
 * @throws NetlinkFormatError
 */
export function parseIpv6Settings(attributes: Attributes): Ipv6Settings | undefined {
  const families = attributes.get(rt.IFLA_AF_SPEC);
  const own = families && parseAttributes(families).get(AF_INET6);
  const array = own && parseAttributes(own).get(rt.IFLA_INET6_CONF);
  if (!array) return undefined;
  const settings: Partial<Record<keyof typeof POSITIONS, number>> = {};
  for (const [name, position] of ENTRIES) {
    if (array.length >= (position + 1) * 4) settings[name] = array.readInt32LE(position * 4);
  }
  return settings;
}

const ENTRIES = Object.entries(POSITIONS) as readonly (readonly [keyof typeof POSITIONS, number])[];
