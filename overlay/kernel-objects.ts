/**
 * Describes the objects of a network namespace that this layer manages, in one form for wanted and found ones.
 *
 * An object has a key that identifies it and attributes that describe it. Attributes that a wanted object does not have are not
 * compared.
 */

/** The namespace that an object is in: {@link HOST}, or the name of a namespace. */
export type NamespaceKey = string;
/** Stands for the host's namespace, the one that the calling thread is in. */
export const HOST = "host";

export interface LinkObject {
  readonly kind: "link";
  readonly name: string;
  /** The link's kind: "bridge", "vxlan", "veth", "loopback" or any other that the kernel reports. */
  readonly type: string;
  /** Interface index of the link; wanted only where something refers to it. */
  readonly index?: number;
  readonly up: boolean;
  readonly mtu?: number;
  readonly mac?: string;
  /** Name of the bridge that the link is a port of; "" for none. */
  readonly master?: string;
  readonly bridge?: BridgeAttributes;
  readonly vxlan?: VxlanAttributes;
  readonly port?: PortAttributes;
}

export interface BridgeAttributes {
  readonly stp: boolean;
  readonly vlanFiltering: boolean;
  readonly multicastSnooping: boolean;
}

export interface VxlanAttributes {
  readonly vni: number;
  readonly port: number;
  /** The only UDP source port of the device's VXLAN packets; 0 when there are many. */
  readonly sourcePort?: number;
  /** Source address of the device's VXLAN packets; "" leaves the choice to the route. */
  readonly local?: string;
  /** IPv6 source address of the device's VXLAN packets. A device uses one address family for its whole life. */
  readonly local6?: string;
  readonly learning: boolean;
  readonly proxy: boolean;
  readonly l2Miss: boolean;
  readonly l3Miss: boolean;
  /** Whether the device's UDP socket is in the host's namespace, as it must be unless {@link underlay} is wanted. */
  readonly underlayIsHost?: boolean;
  /** Name of the namespace that has the device's UDP socket in place of the host's; "" when it is in neither. */
  readonly underlay?: string;
  /** Index of the link to which the device's packets are routed; 0 when the routes of its underlay decide. */
  readonly lowerIndex?: number;
  /** Whether a rule drops all packets that arrive at the device. */
  readonly dropsReceived?: boolean;
}

/** How a bridge treats one of its ports. */
export interface PortAttributes {
  readonly isolated: boolean;
  readonly learning: boolean;
  readonly unicastFlood: boolean;
  readonly multicastFlood: boolean;
  /** Whether a frame may leave by the port at which it has arrived. */
  readonly hairpin?: boolean;
  /** Whether the port takes only frames from addresses that the bridge has for it. Wanted only where it has none, so that all are dropped. */
  readonly locked?: boolean;
}

export interface AddressObject {
  readonly kind: "address";
  readonly link: string;
  /** The address with its prefix length, "10.0.1.4/24". */
  readonly prefix: string;
}

export interface RouteObject {
  readonly kind: "route";
  readonly table: number;
  /** The destination prefix, such as "0.0.0.0/0" or "10.0.1.0/24". */
  readonly destination: string;
  readonly metric: number;
  /** Name of the output link; "" for none, or for several next hops. */
  readonly link: string;
  readonly type: string;
  /** Address of the next hop; "" for a directly connected subnet. */
  readonly via: string;
  /** Preferred source address; "" for none. */
  readonly source: string;
  /** Whether this is the subnet's route of an address, which the kernel adds and removes together with the address. */
  readonly connected: boolean;
}

export interface RuleObject {
  readonly kind: "rule";
  readonly priority: number;
  readonly mark: number;
  readonly mask: number;
  readonly table: number;
  /** With it, the rule selects by this link alone; its mark and mask are 0. */
  readonly incomingLink?: string;
  readonly isIpv6?: boolean;
}

/** An FDB entry of a VXLAN device (which leads to a tunnel address) or of a bridge (which leads to a port). */
export interface FdbObject {
  readonly kind: "fdb";
  readonly mac: string;
  readonly link: string;
  /** "self" is the table of the device itself, "master" that of the bridge it is a port of. */
  readonly table: "self" | "master";
  /** The other node's tunnel address, with the port or VNI where they differ from the device's own; "" in a bridge's table. */
  readonly tunnel: string;
  /** Whether the entry is static: it never ages out and never moves to another port. */
  readonly fixed: boolean;
}

export interface NeighbourObject {
  readonly kind: "neighbour";
  readonly address: string;
  readonly link: string;
  readonly mac: string;
  readonly permanent: boolean;
}

export interface SysctlObject {
  readonly kind: "sysctl";
  /** The setting's path below /proc/sys. */
  readonly path: string;
  /** The setting's value; `undefined` when the kernel has no such setting. */
  readonly value: string | undefined;
  /** For a wanted setting: a larger number is accepted as well. */
  readonly atLeast?: boolean;
  /** For a wanted setting: it does not count as missing when the kernel has no such setting. */
  readonly optional?: boolean;
  /** For a found setting: name of the link on which it keeps IPv6 enabled, although that is no longer wanted. */
  readonly leftOn?: string;
}

export type KernelObject =
  LinkObject | AddressObject | RouteObject | RuleObject | FdbObject | NeighbourObject | SysctlObject;

export type ObjectKind = KernelObject["kind"];

/** The object's key, unique among objects of the same kind and namespace. */
export function keyOf(object: KernelObject): string {
  switch (object.kind) {
    case "link":
      return object.name;
    case "address":
      return `${object.prefix} dev ${object.link}`;
    case "route":
      return `${object.destination} table ${object.table}${object.metric === 0 ? "" : ` metric ${object.metric}`}`;
    case "rule": {
      const { priority, mark, mask, incomingLink, table, isIpv6 } = object;
      const selector = incomingLink ? `iif ${incomingLink}` : `fwmark 0x${mark.toString(16)}/0x${mask.toString(16)}`;
      return `${priority}: ${selector} lookup ${table}${isIpv6 ? " for IPv6" : ""}`;
    }
    case "fdb":
      return object.table === "self" && isGroupMac(object.mac)
        ? `${object.mac} dev ${object.link} dst ${object.tunnel}`
        : `${object.mac} dev ${object.link}${object.table === "master" ? " master" : ""}`;
    case "neighbour":
      return `${object.address} dev ${object.link}`;
    case "sysctl":
      return object.path;
  }
}

/** The attributes of an object by their names. A wanted object has a subset of the attributes of a found one. */
export function attributesOf(object: KernelObject): ReadonlyMap<string, string | number | boolean> {
  const attributes = new Map<string, string | number | boolean>();
  const add = (values: object, group = "") => {
    for (const [name, value] of Object.entries(values)) if (value !== undefined) attributes.set(group + name, value);
  };
  switch (object.kind) {
    case "link": {
      const { type, up, mtu, mac, master, bridge, vxlan, port } = object;
      add({ type, up, mtu, mac, master });
      if (bridge) add(bridge, "bridge.");
      if (vxlan) add(vxlan, "vxlan.");
      if (port) add(port, "port.");
      return attributes;
    }
    case "route": {
      const { type, via, link, source } = object;
      add({ type, via, link, source });
      return attributes;
    }
    case "fdb":
      add({ tunnel: object.tunnel, fixed: object.fixed });
      return attributes;
    case "neighbour":
      add({ mac: object.mac, permanent: object.permanent });
      return attributes;
    case "sysctl":
      add({ value: object.value });
      return attributes;
    case "address":
    case "rule":
      return attributes;
  }
}

/** Describes an object's attributes in one line to be shown to people: "type=vxlan up=true mtu=1450". */
export function describeAttributes(object: KernelObject): string {
  return [...attributesOf(object)].map(([name, value]) => `${name}=${value === "" ? "none" : value}`).join(" ");
}

/**
 * Tells whether a MAC address is broadcast, multicast or the all-zero default. An FDB entry for such an address may have several
 * tunnel addresses.
 */
export function isGroupMac(mac: string): boolean {
  return mac === "00:00:00:00:00:00" || (Number.parseInt(mac.slice(0, 2), 16) & 1) === 1;
}
