/** The small operations that bring the kernel from its actual to the wanted state. Each can be repeated without harm. */
import type { Peer } from "./expected-state.js";
import {
  type AddressObject,
  type BridgeAttributes,
  type FdbObject,
  HOST,
  keyOf,
  type NamespaceKey,
  type NeighbourObject,
  type PortAttributes,
  type RouteObject,
  type RuleObject,
  type SysctlObject,
} from "./kernel-objects.js";

/** Changes to an existing link, which are applied in the order of these fields. */
export interface LinkChange {
  readonly mtu?: number;
  readonly mac?: string;
  /** The bridge attributes that differ, and no others: a kernel without a feature refuses even a request to turn it off. */
  readonly bridge?: Partial<BridgeAttributes>;
  /** The source address of a VXLAN device. */
  readonly local?: string;
  /** Name of the bridge that the link is to be a port of; "" removes it from its bridge. */
  readonly master?: string;
  readonly port?: PortAttributes;
  readonly up?: boolean;
}

/** The only attribute of a VXLAN device that is changed in place; when another one differs, the device is created again. */
export const VXLAN_LOCAL = "vxlan.local";

/** One change of the kernel's state. `place` is the namespace that it applies to. */
export type Step =
  | { readonly kind: "create-namespace"; readonly place: NamespaceKey }
  | { readonly kind: "remove-namespace"; readonly place: NamespaceKey }
  /** Creates a bridge without spanning tree, VLAN filtering or multicast snooping. */
  | {
      readonly kind: "create-bridge";
      readonly place: NamespaceKey;
      readonly link: string;
      readonly mac: string;
      readonly index?: number;
    }
  /**
   * Creates a VXLAN device with learning off, proxy on and no notifications of misses. Its UDP socket is in the namespace
   * `underlay`, or in the host's.
   */
  | {
      readonly kind: "create-vxlan";
      readonly place: NamespaceKey;
      readonly link: string;
      readonly vni: number;
      readonly port: number;
      readonly sourcePort?: number;
      readonly mtu: number;
      readonly local?: string;
      readonly local6?: string;
      readonly underlay?: NamespaceKey;
      /**
       * Index of the link of the underlay to which all packets of the device are routed. Such a device only sends: it drops what arrives at it.
       */
      readonly lowerIndex?: number;
    }
  /** Creates both ends of a veth pair at once, each in its own namespace under its own name. */
  | {
      readonly kind: "create-veth";
      readonly place: NamespaceKey;
      readonly link: string;
      readonly mtu: number;
      readonly peer: Peer & { readonly mac?: string };
    }
  | {
      readonly kind: "set-link";
      readonly place: NamespaceKey;
      readonly link: string;
      readonly change: LinkChange;
      /** Names of the attributes that differed. */
      readonly because: readonly string[];
    }
  /** Removes a link. `because` names the attributes that cannot be changed in place; it is empty when the link is not wanted. */
  | {
      readonly kind: "remove-link";
      readonly place: NamespaceKey;
      readonly link: string;
      readonly because: readonly string[];
    }
  | { readonly kind: "replace-address"; readonly place: NamespaceKey; readonly object: AddressObject }
  | { readonly kind: "remove-address"; readonly place: NamespaceKey; readonly object: AddressObject }
  | { readonly kind: "replace-route"; readonly place: NamespaceKey; readonly object: RouteObject }
  | { readonly kind: "remove-route"; readonly place: NamespaceKey; readonly object: RouteObject }
  | { readonly kind: "add-rule"; readonly place: NamespaceKey; readonly object: RuleObject }
  | { readonly kind: "remove-rule"; readonly place: NamespaceKey; readonly object: RuleObject }
  | { readonly kind: "replace-fdb"; readonly place: NamespaceKey; readonly object: FdbObject }
  | { readonly kind: "remove-fdb"; readonly place: NamespaceKey; readonly object: FdbObject }
  | { readonly kind: "replace-neighbour"; readonly place: NamespaceKey; readonly object: NeighbourObject }
  | { readonly kind: "remove-neighbour"; readonly place: NamespaceKey; readonly object: NeighbourObject }
  | { readonly kind: "set-sysctl"; readonly place: NamespaceKey; readonly object: SysctlObject };

/** Describes in one line, to be shown to people, what a step does, to what and where. */
export function describeStep(step: Step): string {
  return `${describeWhat(step)} in ${step.place === HOST ? "the host's namespace" : step.place}`;
}

function describeWhat(step: Step): string {
  switch (step.kind) {
    case "create-namespace":
      return "create the namespace";
    case "remove-namespace":
      return "remove the namespace";
    case "create-bridge":
      return `add bridge ${step.link}`;
    case "create-vxlan":
      return `add VXLAN device ${step.link} (VNI ${step.vni}, port ${step.port}, MTU ${step.mtu})`;
    case "create-veth":
      return `add veth ${step.link} to ${step.peer.link} of ${step.peer.place}`;
    case "set-link":
      return `set link ${step.link} ${describeChange(step.change)}`;
    case "remove-link":
      return `remove link ${step.link}${step.because.length > 0 ? ` (wrong ${step.because.join(", ")})` : ""}`;
    case "replace-route":
    case "remove-route": {
      const { via, link } = step.object;
      const verb = step.kind === "replace-route" ? "set" : "remove";
      return `${verb} route ${keyOf(step.object)}${via ? ` via ${via}` : ""}${link ? ` dev ${link}` : ""}`;
    }
    case "replace-fdb":
    case "remove-fdb": {
      const { tunnel, table } = step.object;
      const verb = step.kind === "replace-fdb" ? "set" : "remove";
      return `${verb} FDB entry ${keyOf(step.object)}${tunnel && table === "self" ? ` to ${tunnel}` : ""}`;
    }
    case "replace-neighbour":
      return `set neighbour ${keyOf(step.object)} to ${step.object.mac}`;
    case "set-sysctl":
      return `set ${step.object.path} to ${step.object.value}`;
    default: {
      const [verb] = step.kind.split("-");
      return `${verb === "replace" ? "set" : verb} ${step.object.kind} ${keyOf(step.object)}`;
    }
  }
}

function describeChange(change: LinkChange): string {
  const { bridge, port, ...plain } = change;
  return Object.entries({ ...plain, ...bridge, ...port })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => (name === "up" ? (value ? "up" : "down") : `${name} ${value === "" ? "none" : value}`))
    .join(", ");
}
