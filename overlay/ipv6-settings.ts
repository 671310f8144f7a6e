/**
 * Sysctls that limit the kernel's IPv6 to what the overlays need. IPv6 is enabled only on links that have a wanted IPv6
 * address, and without autoconfiguration, router advertisements or redirects.
 */

/**
 * Settings of a namespace that keep IPv6 disabled on new links until it is enabled explicitly. Sandboxes with IPv6 need this as
 * much as those without; expectedNode adds it to those with IPv6 where Sandbox.sysctls does not have it.
 */
export const IPV6_OFF_FOR_NEW_LINKS: Readonly<Record<string, string>> = {
  "net/ipv6/conf/default/disable_ipv6": "1",
};

/** The setting by which a namespace forwards IPv6. */
export const IPV6_FORWARDING = "net/ipv6/conf/all/forwarding";

/**
 * Settings of a link with an IPv6 address, in the order in which they are written: IPv6 is enabled last, when everything else is
 * set. expectedNode adds them, so callers do not have to.
 */
const LINK_SETTINGS: readonly (readonly [name: string, value: string])[] = [
  // The link makes up no link-local address, because no table of the cluster would know it.
  ["addr_gen_mode", "1"],
  ["accept_ra", "0"],
  ["autoconf", "0"],
  ["accept_redirects", "0"],
  // Duplicate address detection is off: the manager gives each address only once, and the detection costs a second for each
  // address.
  ["dad_transmits", "0"],
  ["accept_dad", "0"],
  ["disable_ipv6", "0"],
];

/**
 * The settings of one link with an IPv6 address, in the order in which they must be written.
 * @returns pairs of a path below /proc/sys and its value
 */
export function ipv6SettingsOf(link: string): readonly (readonly [path: string, value: string])[] {
  return LINK_SETTINGS.map(([name, value]) => [`net/ipv6/conf/${link}/${name}`, value]);
}

/** Returns whether a link has all of these settings, which proves that IPv6 was enabled on it by this layer. */
export function hasOwnIpv6(found: Readonly<Record<string, number | undefined>> | undefined): boolean {
  return found !== undefined && LINK_SETTINGS.every(([name, value]) => String(found[name]) === value);
}

/** Returns the path of the setting that disables IPv6 on a link, which then loses its IPv6 addresses, routes and neighbour entries. */
export function ipv6SwitchOf(link: string): string {
  return `net/ipv6/conf/${link}/disable_ipv6`;
}

/** Returns the path of the setting that is "1" for as long as IPv6 is wanted on a link, even if a task disables it there. */
export function ipv6MarkOf(link: string): string {
  return `net/ipv6/conf/${link}/addr_gen_mode`;
}
