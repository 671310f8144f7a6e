/**
 * Caches the host's interfaces until a netlink notification reports a change. Listing links waits for the kernel's RTNL lock, which others hold for
 * seconds on a busy host, for example while it removes many namespaces.
 */
import { type ChangeNotice, RouteMonitor, RouteSocket } from "../../../native-bindings/index.js";
import { AF_INET, AF_INET6 } from "../../../native-bindings/libc.js";
import { type HostInterface, hostInterfaces } from "./interfaces.js";

/** Matches IPv6 link-local addresses. They are ignored, because every new link gets one, including those of tasks. */
const IPV6_LINK_LOCAL = /^fe[89ab]/;

interface Snapshot {
  readonly interfaces: readonly HostInterface[];
  /** The addresses, each after the index of its link. */
  readonly addresses: ReadonlySet<string>;
}

export class InterfaceCache implements Disposable {
  readonly #monitor = RouteMonitor.open(["link", "address", "route", "rule"]);
  #snapshot: Snapshot | undefined;

  /** Whether the kernel has announced a change of a link, an address or a route since the last {@link read}. */
  get hasChanged(): boolean {
    return this.#monitor.hasNotices;
  }

  /** Returns the interfaces. Those without an address that other nodes reach may be outdated. */
  read(): readonly HostInterface[] {
    // Notifications are drained first: a change that comes after them is seen next time, even if the lists have it already.
    const notices = this.#notices();
    if (!this.#snapshot || notices === "overrun" || isStale(this.#snapshot, notices)) {
      const addresses = addressesByLink();
      this.#snapshot = { interfaces: hostInterfaces(), addresses };
    }
    return this.#snapshot.interfaces;
  }

  #notices(): readonly ChangeNotice[] | "overrun" {
    const all: ChangeNotice[] = [];
    for (;;) {
      const notices = this.#monitor.wait(0);
      if (notices === "overrun") return notices;
      if (notices.length === 0) return all;
      all.push(...notices);
    }
  }

  [Symbol.dispose](): void {
    this.#monitor.close();
  }
}

function isStale({ interfaces, addresses }: Snapshot, notices: readonly ChangeNotice[]): boolean {
  const links = new Set([...addresses].map((one) => Number.parseInt(one, 10)));
  const named = new Set(notices.flatMap(({ object, linkIndex }) => (object === "link" ? [linkIndex!] : [])));
  // The gateway bridge is announced with each task that joins it, and a list of all links grows with the tasks.
  if ([...named].some((index) => links.has(index) && !isListed(index, interfaces))) return true;
  // An address looks like a placeholder until its routes arrive.
  if (interfaces.some((one) => one.placeholders) && notices.some(({ object }) => object === "route")) return true;
  if (!notices.some(({ object }) => object === "address")) return false;
  const now = addressesByLink();
  return now.size !== addresses.size || [...now].some((one) => !addresses.has(one));
}

function isListed(index: number, interfaces: readonly HostInterface[]): boolean {
  using socket = RouteSocket.open();
  const link = socket.link({ index });
  return interfaces.some(({ name, isUp, mtu }) => name === link?.name && isUp === link.up && mtu === link.mtu);
}

function addressesByLink(): ReadonlySet<string> {
  using socket = RouteSocket.open();
  const all = [AF_INET, AF_INET6].flatMap((family) => socket.addresses({ family }));
  return new Set(
    all
      .filter(({ address }) => !IPV6_LINK_LOCAL.test(address))
      .map(({ linkIndex, address }) => `${linkIndex} ${address}`),
  );
}
