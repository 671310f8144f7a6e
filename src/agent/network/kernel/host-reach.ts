/** Reads from the routes of the host what its tasks can reach. The thread must be in the host's namespace. */
import { AF, type Family } from "../../../../ipvs/family.js";
import { NetlinkError, NetlinkTransportError } from "../../../../native-bindings/netlink/errors.js";
import { RouteSocket } from "../../../../native-bindings/route/index.js";
import { isIpv6 } from "../../../../overlay/ipv6.js";
import { PAIRED_RANGE } from "../../../../overlay/paired-ipv6.js";
import { attempt } from "../../../async/attempt.js";
import { includes, parseRange } from "../../../model/network/address.js";
import { OUTSIDE } from "../../../model/network/outside.js";
import type { Destinations, HostReach } from "../wanted/ipv6-egress.js";

/** The ranges to which a route says nothing about the world around the host. */
const NOT_OUTSIDE = ["127.0.0.0/8", "::1/128", "fe80::/10", "ff00::/8", PAIRED_RANGE].map((text) => parseRange(text)!);
/** The kernel's answers for no route, for routes of the types unreachable, prohibit, blackhole and throw, and for a family that it lacks. */
const NO_WAY_OUT = ["ENETUNREACH", "EHOSTUNREACH", "EACCES", "EINVAL", "EAGAIN", "ENOTSUP"];
/** Each prefix is a rule in every sandbox. A host with more counts as reaching all, and refuses the rest itself. */
const MAX_PREFIXES = 64;
/** A burst of changes shares one reading. */
const MAX_AGE_MS = 1000;

export class HostReachReader {
  readonly #hasIpv6Tunnels: boolean;
  /** It stays true, so that tasks gain no way out by IPv6 when a VPN or a DHCP lease takes the IPv4 route away. */
  #hadIpv4 = false;
  #last: HostReach | undefined;
  #readMs = Number.NEGATIVE_INFINITY;

  constructor(tunnelAddress = "") {
    this.#hasIpv6Tunnels = isIpv6(tunnelAddress);
  }

  /**
   * @param evenWithIpv4 false when only a host without IPv4 is of interest; any other is then not read, and the result may be undefined
   * @throws NetlinkError
   */
  read(evenWithIpv4: boolean): HostReach | undefined {
    if (this.#hadIpv4 && !evenWithIpv4) return undefined;
    if (performance.now() - this.#readMs < MAX_AGE_MS) return this.#last;
    this.#readMs = performance.now();
    // The kernel interrupts a dump when routes change, and the next resync reads again.
    this.#last = attempt(() => this.#read(), NetlinkTransportError) ?? this.#last;
    return this.#last;
  }

  #read(): HostReach {
    using socket = RouteSocket.open();
    this.#hadIpv4 ||= leadsOut(socket, "ip");
    const ip6 = leadsOut(socket, "ip6") ? "all" : prefixesOf(socket, "ip6");
    // A network that is cut off from the internet has no default route of either family.
    const lacksIpv4 = !this.#hadIpv4 && (ip6 === "all" || this.#hasIpv6Tunnels);
    return lacksIpv4 ? { ip: prefixesOf(socket, "ip"), ip6 } : { ip6 };
  }
}

function leadsOut(socket: RouteSocket, family: Family): boolean {
  try {
    socket.routeTo({ destination: OUTSIDE[family] });
    return true;
  } catch (error) {
    if (error instanceof NetlinkError && NO_WAY_OUT.includes(error.code)) return false;
    throw error;
  }
}

/** Lists the destinations of all tables, among them the host's own addresses, but none that another one includes. */
function prefixesOf(socket: RouteSocket, family: Family): Destinations {
  const routes = socket
    .routes({ family: AF[family] })
    .filter(({ type = "unicast" }) => type === "unicast" || type === "local");
  const ranges = [...new Set(routes.map(({ destination }) => destination))]
    .flatMap((text) => {
      const range = parseRange(text);
      return range ? [{ text, range }] : [];
    })
    .sort((a, b) => a.range.length - b.range.length);
  const covered = [...NOT_OUTSIDE];
  const prefixes: string[] = [];
  for (const { text, range } of ranges) {
    if (covered.some((wider) => includes(wider, range))) continue;
    if (range.length === 0 || prefixes.length === MAX_PREFIXES) return "all";
    covered.push(range);
    prefixes.push(text);
  }
  return prefixes.sort();
}
