/** The kernel settings that nodes keep in the network namespace of every task, by their paths below /proc/sys. */

/** Sandboxes accept what policy routes deliver, and answer ARP for interface addresses only (a virtual address is a local route). */
export const SANDBOX_SYSCTLS: Readonly<Record<string, string>> = {
  "net/ipv4/conf/all/rp_filter": "0",
  "net/ipv4/conf/default/rp_filter": "0",
  "net/ipv4/conf/all/arp_ignore": "1",
  // When an address is replaced by another one of the same subnet, its removal must not remove the new one as well.
  "net/ipv4/conf/all/promote_secondaries": "1",
  "net/ipv4/conf/all/accept_redirects": "0",
  "net/ipv4/conf/all/send_redirects": "0",
  "net/ipv4/conf/default/send_redirects": "0",
};

/** The lowest port on which a program may listen without a privilege. It is 0, as in Docker, unless the container sets it. */
export const UNPRIVILEGED_PORT_START = "net/ipv4/ip_unprivileged_port_start";

/** Returns the path of a sysctl. If a name's first separator is a dot, its slashes stand for dots: net.ipv4.conf.eth0/100.rp_filter. */
export function sysctlPath(name: string): string {
  return /^[^.]*\//.test(name) ? name : name.replace(/[./]/g, (separator) => (separator === "." ? "/" : "."));
}
