/**
 * Plans the second half of a reconciliation: it creates what is missing and corrects what can be changed in place. Objects are
 * created before those that use them:
 *   host       settings, gateway bridge, its address
 *   network    namespace, settings, loopback, bridge with its settings and addresses, VXLAN device with its settings, FDB
 *              entries and neighbours, then the ports are joined to the bridge and set up
 *   sandbox    namespace, settings, loopback, veth pairs, ports, static entries for them, settings by interface, addresses,
 *              routes, rules
 * All networks come before all sandboxes, so that no interface leads to a network that is only half set up.
 */
import type { ActualLink, ActualNode } from "./actual-state.js";
import type { Comparison, Difference, NamespaceComparison } from "./compare.js";
import type { ExpectedLink, ExpectedNamespace, ExpectedNode, Peer } from "./expected-state.js";
import { isIpv6 } from "./ipv6.js";
import type {
  BridgeAttributes,
  FdbObject,
  KernelObject,
  NamespaceKey,
  RouteObject,
  SysctlObject,
} from "./kernel-objects.js";
import { BRIDGE, LOOPBACK, VXLAN, VXLAN_SENDER } from "./names.js";
import { type LinkChange, type Step, VXLAN_LOCAL } from "./steps.js";

export function planBringUp(
  expected: ExpectedNode,
  remaining: ActualNode,
  comparisons: ReadonlyMap<NamespaceKey, NamespaceComparison>,
): readonly Step[] {
  const planner = new BringUp(expected, remaining, comparisons);
  for (const role of ["host", "network", "sandbox"] as const) {
    for (const namespace of expected.namespaces.values()) if (namespace.role === role) planner.plan(namespace);
  }
  return planner.steps;
}

/** A value written to this setting applies to all existing and future links of the namespace. */
const ALL_LINKS_OFF = "net/ipv6/conf/all/disable_ipv6";

/** The VXLAN devices that a network can have. */
const TUNNELS: readonly string[] = [VXLAN, VXLAN_SENDER];

/** A comparison whose missing and different links can be looked up by name. */
interface IndexedComparison extends NamespaceComparison {
  readonly missingLinks: ReadonlyMap<string, ExpectedLink>;
  readonly differentLinks: ReadonlyMap<string, Difference<ExpectedLink, ActualLink>>;
}

function indexComparison(comparison: NamespaceComparison): IndexedComparison {
  const { missing, different } = comparison.links;
  return {
    ...comparison,
    missingLinks: new Map(missing.map((link) => [link.name, link])),
    differentLinks: new Map(different.map((difference) => [difference.wanted.name, difference])),
  };
}

/**
 * Whether the plan disables IPv6 on all links of the namespace again, including those that should have it. They then lose all
 * IPv6 state.
 */
function losesIpv6({ sysctls }: NamespaceComparison): boolean {
  return [...sysctls.missing, ...sysctls.different.map(({ wanted }) => wanted)].some(
    ({ path }) => path === ALL_LINKS_OFF,
  );
}

/**
 * Marks everything that is lost with IPv6 as missing: the links' own settings, addresses, routes and neighbour
 * entries.
 */
function afterIpv6Loss(comparison: NamespaceComparison): NamespaceComparison {
  const { sysctls, addresses, routes, neighbours } = comparison;
  return {
    ...comparison,
    sysctls: lost(sysctls, ({ path }) => path.startsWith("net/ipv6/conf/") && path !== ALL_LINKS_OFF),
    addresses: lost(addresses, ({ prefix }) => isIpv6(prefix)),
    routes: lost(routes, ({ destination }) => isIpv6(destination)),
    neighbours: lost(neighbours, ({ address }) => isIpv6(address)),
  };
}

function lost<W extends KernelObject, F extends KernelObject>(
  comparison: Comparison<W, F>,
  isLost: (wanted: W) => boolean,
): Comparison<W, F> {
  const again = comparison.present.filter(({ wanted }) => isLost(wanted)).map(({ wanted }) => wanted);
  return { ...comparison, missing: [...comparison.missing, ...again] };
}

/** The peer of a sandbox's interface, with the FDB entry that leads to it. */
interface Port {
  readonly link: ExpectedLink;
  /** The static FDB entry; absent on the gateway bridge, which learns addresses. */
  readonly entry?: FdbObject;
}

class BringUp {
  readonly steps: Step[] = [];
  readonly #expected: ExpectedNode;
  readonly #remaining: ActualNode;
  readonly #comparisons: ReadonlyMap<NamespaceKey, NamespaceComparison>;
  readonly #ports = new Map<NamespaceKey, ReadonlyMap<string, Port>>();

  constructor(
    expected: ExpectedNode,
    remaining: ActualNode,
    comparisons: ReadonlyMap<NamespaceKey, NamespaceComparison>,
  ) {
    this.#expected = expected;
    this.#remaining = remaining;
    this.#comparisons = comparisons;
  }

  plan(namespace: ExpectedNamespace): void {
    const comparison = this.#comparisons.get(namespace.place);
    if (!comparison) return;
    const diff = indexComparison(losesIpv6(comparison) ? afterIpv6Loss(comparison) : comparison);
    if (this.#remaining.absent.has(namespace.place))
      this.steps.push({ kind: "create-namespace", place: namespace.place });
    if (namespace.role === "host") this.#host(namespace, diff);
    else if (namespace.role === "network") this.#network(namespace, diff);
    else this.#sandbox(namespace, diff);
  }

  #host({ place, links, sysctls }: ExpectedNamespace, diff: IndexedComparison): void {
    const bridge = this.#expected.gatewayBridge;
    const [ofBridge, general] = settingsOf([bridge], settingsDue(sysctls, diff));
    this.#settings(place, general);
    // The settings of IPv6 come before a new bridge is set up, when it would make up an address.
    const ofIpv6 = ofBridge.filter(({ path }) => path.startsWith("net/ipv6/"));
    this.#bridge(place, bridge, diff, ofIpv6);
    this.#settings(
      place,
      ofBridge.filter((one) => !ofIpv6.includes(one)),
    );
    this.#changedPorts(place, links, diff);
  }

  #network({ place, links, sysctls }: ExpectedNamespace, diff: IndexedComparison): void {
    const due = settingsDue(sysctls, diff);
    // A new device has none of its settings yet, whether or not they were read.
    const dueOf = (link: string) => settingsOf([link], diff.missingLinks.has(link) ? sysctls : due)[0];
    this.#settings(place, settingsOf([BRIDGE, VXLAN], due)[1]);
    this.#loopback(place, diff);
    this.#bridge(place, BRIDGE, diff, dueOf(BRIDGE));
    for (const name of TUNNELS) this.#tunnel(place, diff.missingLinks.get(name));
    this.#settings(place, dueOf(VXLAN));
    // The VXLAN device answers for an address as soon as its neighbour entry exists, so the FDB entry that leads there is added
    // first.
    this.#replace("replace-fdb", place, diff.fdb, ({ table }) => table === "self");
    this.#replace("replace-neighbour", place, diff.neighbours);
    for (const name of TUNNELS) this.#changeLink(place, name, diff);
    this.#changedPorts(
      place,
      links.filter(({ peer }) => peer),
      diff,
    );
    this.#replace(
      "replace-fdb",
      place,
      diff.fdb,
      ({ table, link }) => table === "master" && !diff.missingLinks.has(link),
    );
  }

  #tunnel(place: NamespaceKey, missing: ExpectedLink | undefined): void {
    if (!missing?.vxlan) return;
    const { name: link, mtu, vxlan } = missing;
    const { vni, port, sourcePort, local, local6, underlay, lowerIndex } = vxlan;
    this.steps.push({
      kind: "create-vxlan",
      place,
      link,
      vni,
      port,
      mtu: mtu!,
      ...(sourcePort === undefined ? {} : { sourcePort }),
      ...(local ? { local } : {}),
      ...(local6 ? { local6 } : {}),
      ...(underlay === undefined ? {} : { underlay }),
      ...(lowerIndex === undefined ? {} : { lowerIndex }),
    });
  }

  #sandbox({ place, links, sysctls }: ExpectedNamespace, diff: IndexedComparison): void {
    const own = links.filter(({ peer }) => peer);
    const [ofInterfaces, general] = settingsOf(
      own.map(({ name }) => name),
      settingsDue(sysctls, diff),
    );
    this.#settings(place, general);
    this.#loopback(place, diff);
    for (const link of own) {
      if (diff.missingLinks.has(link.name)) this.#veth(place, link);
      this.#changeLink(place, link.name, diff);
    }
    this.#settings(place, ofInterfaces);
    this.#replace("replace-address", place, diff.addresses, ({ link }) => link !== LOOPBACK);
    this.#replace("replace-route", place, diff.routes, (route) => !this.#isAddedByKernel(route, diff));
    for (const object of diff.rules.missing) this.steps.push({ kind: "add-rule", place, object });
  }

  /**
   * Creates a sandbox's interface: the veth pair, then the port with the FDB entry that leads to it, then the interface itself is
   * set up.
   */
  #veth(place: NamespaceKey, { name, mac, firstMac, peer }: ExpectedLink): void {
    const { link, entry } = this.#port(peer!);
    this.steps.push({
      kind: "create-veth",
      place: peer!.place,
      link: link.name,
      mtu: link.mtu!,
      peer: { place, link: name, mac: mac ?? firstMac },
    });
    this.#setLink(peer!.place, link.name, { master: link.master, port: link.port, up: true }, ["new"]);
    if (entry) this.steps.push({ kind: "replace-fdb", place: peer!.place, object: entry });
    this.#setLink(place, name, { up: true }, ["new"]);
  }

  #port({ place, link }: Peer): Port {
    let ports = this.#ports.get(place);
    if (!ports) {
      const namespace = this.#expected.namespaces.get(place)!;
      const entries = namespace.fdb.filter(({ table }) => table === "master");
      const entryOf = new Map(entries.map((entry) => [entry.link, entry]));
      ports = new Map(namespace.links.map((one) => [one.name, { link: one, entry: entryOf.get(one.name) }]));
      this.#ports.set(place, ports);
    }
    return ports.get(link)!;
  }

  #loopback(place: NamespaceKey, diff: IndexedComparison): void {
    // The kernel adds the loopback address when the link is set up.
    if (diff.missingLinks.has(LOOPBACK) || diff.differentLinks.has(LOOPBACK))
      this.#setLink(place, LOOPBACK, { up: true }, ["up"]);
    else this.#replace("replace-address", place, diff.addresses, ({ link }) => link === LOOPBACK);
  }

  /**
   * Creates or corrects a bridge, with its addresses and routes.
   * @param settings the settings that the bridge's addresses need
   */
  #bridge(place: NamespaceKey, name: string, diff: IndexedComparison, settings: readonly SysctlObject[] = []): void {
    const difference = diff.differentLinks.get(name);
    const conflicting = difference?.attributes.includes("type") ? difference.wanted : undefined;
    const created = diff.missingLinks.get(name) ?? conflicting;
    if (created) {
      const { mac, mtu, index } = created;
      const step = { kind: "create-bridge", place, link: name, mac: mac! } as const;
      this.steps.push(index === undefined ? step : { ...step, index });
      this.#settings(place, settings);
      // A bridge that is created with an MTU would still follow the MTU of its ports; an MTU that is set afterwards stays.
      this.#setLink(place, name, { mtu, up: true }, ["new"]);
    } else {
      this.#changeLink(place, name, diff);
      this.#settings(place, settings);
    }
    this.#replace("replace-address", place, diff.addresses, ({ link }) => link === name);
    this.#replace(
      "replace-route",
      place,
      diff.routes,
      (route) => route.link === name && !this.#isAddedByKernel(route, diff),
    );
  }

  #changedPorts(place: NamespaceKey, links: readonly ExpectedLink[], diff: IndexedComparison): void {
    for (const { name, peer } of links) if (peer) this.#changeLink(place, name, diff);
  }

  /** Changes what differs on an existing link, or joins a VXLAN device that this plan creates to its bridge. */
  #changeLink(place: NamespaceKey, name: string, { missingLinks, differentLinks }: IndexedComparison): void {
    const missing = missingLinks.get(name);
    if (missing?.vxlan) {
      this.#setLink(place, name, { master: missing.master, port: missing.port, up: true }, ["new"]);
      return;
    }
    const difference = differentLinks.get(name);
    if (!difference) return;
    const { wanted, attributes } = difference;
    const differs = (attribute: string) => attributes.includes(attribute);
    const differsWithin = (group: string) => attributes.some((attribute) => attribute.startsWith(`${group}.`));
    const change: LinkChange = {
      ...(differs("mtu") ? { mtu: wanted.mtu } : {}),
      ...(differs("mac") ? { mac: wanted.mac } : {}),
      ...(differsWithin("bridge") ? { bridge: onlyDiffering(wanted.bridge!, attributes) } : {}),
      ...(differs(VXLAN_LOCAL) ? { local: wanted.vxlan!.local! } : {}),
      ...(differs("master") ? { master: wanted.master } : {}),
      ...(differsWithin("port") || (differs("master") && wanted.port) ? { port: wanted.port } : {}),
      ...(differs("up") ? { up: wanted.up } : {}),
    };
    this.#setLink(place, name, change, attributes);
  }

  #setLink(place: NamespaceKey, link: string, change: LinkChange, because: readonly string[]): void {
    if (Object.keys(change).length > 0) this.steps.push({ kind: "set-link", place, link, change, because });
  }

  #settings(place: NamespaceKey, objects: readonly SysctlObject[]): void {
    for (const object of objects) this.steps.push({ kind: "set-sysctl", place, object });
  }

  #replace<K extends Step["kind"], O extends KernelObject>(
    kind: K,
    place: NamespaceKey,
    comparison: { readonly missing: readonly O[]; readonly different: readonly { readonly wanted: O }[] },
    only: (object: O) => boolean = () => true,
  ): void {
    for (const object of comparison.missing) if (only(object)) this.#object(kind, place, object);
    for (const { wanted } of comparison.different) if (only(wanted)) this.#object(kind, place, wanted);
  }

  #object(kind: Step["kind"], place: NamespaceKey, object: KernelObject): void {
    this.steps.push({ kind, place, object } as Step);
  }

  /**
   * Whether the kernel adds the route by itself: it adds a subnet's route together with an address, and again when a link is set
   * up.
   */
  #isAddedByKernel(route: RouteObject, { addresses, differentLinks }: IndexedComparison): boolean {
    if (!route.connected) return false;
    const newAddress = addresses.missing.some(
      ({ link, prefix }) =>
        link === route.link && !prefix.startsWith("fe80:") && isIpv6(prefix) === isIpv6(route.destination),
    );
    return newAddress || (differentLinks.get(route.link)?.attributes.includes("up") ?? false);
  }
}

function onlyDiffering(bridge: BridgeAttributes, attributes: readonly string[]): Partial<BridgeAttributes> {
  return Object.fromEntries(Object.entries(bridge).filter(([name]) => attributes.includes(`bridge.${name}`)));
}

/** The settings to write, in their wanted order. */
function settingsDue(wanted: readonly SysctlObject[], { sysctls }: IndexedComparison): readonly SysctlObject[] {
  const due = new Set([...sysctls.missing, ...sysctls.different.map((difference) => difference.wanted)]);
  return due.size === 0 ? [] : wanted.filter((object) => due.has(object));
}

/** Splits settings into those of the given links, which exist only as long as the links do, and all others. */
function settingsOf(
  links: readonly string[],
  settings: readonly SysctlObject[],
): readonly [ofLinks: readonly SysctlObject[], others: readonly SysctlObject[]] {
  const ofLink = ({ path }: SysctlObject) => links.includes(path.split("/")[3] ?? "");
  return [settings.filter(ofLink), settings.filter((object) => !ofLink(object))];
}
