/** Finds out which load balancer driver works on this kernel. */
import type { IpvsTimeouts } from "../native-bindings/ipvs/objects.js";
import { IpvsSocket } from "../native-bindings/ipvs/socket.js";
import { RouteSocket, setLink } from "../native-bindings/route/index.js";
import { inNewNetworkNamespace } from "../native-bindings/thread-namespace.js";
import { findIptables, type IptablesCommands, type IptablesFlavour } from "../netns/packet-filter/iptables-command.js";
import { kernelHasIpv6 } from "../netns/packet-filter/kernel-families.js";
import { closePending } from "./deferred-close.js";
import { FwmarkLoadBalancer } from "./fwmark/driver.js";
import type { Marking } from "./fwmark/mark-sets.js";
import { probeAlgorithms } from "./fwmark/schedulers.js";
import {
  type Algorithm,
  type DriverFeatures,
  type LoadBalancer,
  MARK_MIN,
  type VirtualService,
} from "./load-balancer.js";
import { NftablesLoadBalancer } from "./nftables/driver.js";

export type LoadBalancerName = LoadBalancer["name"];

/** A driver that was tried and cannot be used, with the reason. */
export interface RefusedDriver {
  readonly name: LoadBalancerName;
  readonly reason: string;
}

export type LoadBalancerChoice =
  | {
      readonly name: LoadBalancerName;
      /** The iptables flavour that sets the firewall marks, unless nf_tables does; only with `ipvs`. */
      readonly iptables?: IptablesFlavour;
      /** How packets get their firewall marks; only with `ipvs`. */
      readonly marking?: Marking;
      readonly refused: readonly RefusedDriver[];
      readonly balancesIpv6: boolean;
      /** The algorithms that the driver has on this kernel. */
      readonly algorithms: readonly Algorithm[];
      /** The reason why the driver does not balance IPv6, where it does not. */
      readonly ipv6Refusal?: string;
      /** Creates an instance of the driver. Every namespace needs its own. */
      create(timeouts?: Partial<IpvsTimeouts>): LoadBalancer;
    }
  | { readonly name: "none"; readonly refused: readonly RefusedDriver[] };

/**
 * The order in which drivers are tried. IPVS comes last because it forgets a connection one minute after the client has closed
 * its side, even when an answer is still outstanding.
 */
const PREFERENCE: readonly LoadBalancerName[] = ["nftables", "ipvs"];
const FLAVOURS: readonly IptablesFlavour[] = ["nft", "legacy"];

/**
 * Services that use every feature that a kernel may lack: a virtual address, published ports, a service without destinations and
 * unequal weights.
 */
const PROBE: readonly VirtualService[] = [
  {
    id: "probe/callable",
    mark: MARK_MIN,
    virtual: { address: "10.0.0.1", sourceAddress: "127.0.0.1" },
    published: [{ protocol: "udp", port: 1 }],
    destinations: [
      { address: "10.0.0.2", weight: 1 },
      { address: "10.0.0.3", weight: 2 },
    ],
  },
  { id: "probe/empty", mark: MARK_MIN + 1, published: [{ protocol: "tcp", port: 1 }], destinations: [] },
];

/** Source hash needs a kernel module of its own, nft_hash. */
const PROBE_HASHED: VirtualService = {
  id: "probe/hashed",
  mark: MARK_MIN + 2,
  published: [{ protocol: "tcp", port: 2 }],
  destinations: [{ address: "10.0.0.2", weight: 1 }],
  algorithm: "source-hash",
};

const PROBE_IPV6: readonly VirtualService[] = [
  {
    id: "probe/callable",
    mark: MARK_MIN,
    virtual: { address: "fd00::1", sourceAddress: "::1" },
    published: [{ protocol: "udp", port: 1 }],
    destinations: [
      { address: "fd00::2", weight: 1 },
      { address: "fd00::3", weight: 2 },
    ],
  },
  {
    id: "probe/empty",
    mark: MARK_MIN + 1,
    virtual: { address: "fd00::4", sourceAddress: "::1" },
    published: [{ protocol: "tcp", port: 1 }],
    destinations: [],
  },
];

/**
 * Chooses the first driver that works: nf_tables, then IPVS with each flavour of iptables. Each is tested by applying real
 * services in a temporary network namespace.
 * @param options.only the only driver to try
 * @param options.first the driver to try before the others
 */
export function chooseLoadBalancer(
  options: { readonly only?: LoadBalancerName; readonly first?: LoadBalancerName } = {},
): LoadBalancerChoice {
  const refused: RefusedDriver[] = [];
  const { only, first } = options;
  const order = first ? [first, ...PREFERENCE.filter((name) => name !== first)] : PREFERENCE;
  for (const name of only ? [only] : order) {
    const choice = name === "ipvs" ? tryIpvs() : tryNftables();
    if (typeof choice !== "string") return { name, refused, ...choice };
    refused.push({ name, reason: choice });
  }
  return { name: "none", refused };
}

interface UsableDriver extends Required<DriverFeatures> {
  readonly create: (timeouts?: Partial<IpvsTimeouts>) => LoadBalancer;
  readonly iptables?: IptablesFlavour;
  readonly marking?: Marking;
  readonly ipv6Refusal?: string;
}

function tryNftables(): UsableDriver | string {
  const make = (features: DriverFeatures) => new NftablesLoadBalancer(features);
  const hasHash = tryServices(make({ balancesIpv6: false }), [...PROBE, PROBE_HASHED]) === undefined;
  const refusal = hasHash ? undefined : tryServices(make({ balancesIpv6: false }), PROBE);
  return refusal ?? withFamilies(make, hasHash ? ["round-robin", "source-hash"] : ["round-robin"]);
}

/**
 * Probes the IPVS driver with each flavour of iptables.
 * @returns the driver, or the reason why it cannot be used
 */
function tryIpvs(): UsableDriver | string {
  if (!hasIpvs()) return "the kernel has no IPVS (module ip_vs)";
  const candidates = FLAVOURS.map((flavour) => ({ flavour, commands: findIptables(flavour) }));
  if (candidates.every(({ commands }) => typeof commands === "string")) {
    return "iptables is missing; install iptables, and restart tswarmd";
  }
  const reasons: string[] = [];
  for (const { flavour, commands } of candidates) {
    const working = typeof commands === "string" ? commands : tryFlavour(commands);
    if (typeof working !== "string") return working;
    reasons.push(`with iptables-${flavour}: ${working}`);
  }
  return reasons.join("; ");
}

/**
 * Probes a flavour, and then looks for the cheapest marking. The flavour must work even where nf_tables sets the marks: that is
 * how an earlier agent chose the flavour whose rules are to be removed.
 */
function tryFlavour(commands: IptablesCommands): UsableDriver | string {
  const { flavour } = commands;
  const make = (marking: Marking) => (features: DriverFeatures, timeouts?: Partial<IpvsTimeouts>) =>
    new FwmarkLoadBalancer(commands, features, marking, timeouts);
  const refusalOf = (marking: Marking) => tryServices(make(marking)({ balancesIpv6: false }), PROBE);
  // A kernel that runs the flavour nft has nf_tables, and needs no ipset.
  const hasIpset = flavour === "legacy" && refusalOf("ipset") === undefined;
  const refusal = hasIpset ? undefined : refusalOf("rules");
  if (refusal !== undefined) return refusal;
  const fallback = hasIpset ? "ipset" : "rules";
  const marking = refusalOf("nftables") === undefined ? "nftables" : fallback;
  return { ...withFamilies(make(marking), ipvsAlgorithms()), iptables: flavour, marking };
}

function ipvsAlgorithms(): readonly Algorithm[] {
  return inNewNetworkNamespace(() => {
    using socket = IpvsSocket.open();
    return socket ? probeAlgorithms(socket) : [];
  });
}

function hasIpvs(): boolean {
  using socket = IpvsSocket.open();
  return socket !== undefined;
}

/** Completes a driver that is known to balance IPv4. IPv6 is optional. */
function withFamilies(
  make: (features: DriverFeatures, timeouts?: Partial<IpvsTimeouts>) => LoadBalancer,
  algorithms: readonly Algorithm[],
): UsableDriver {
  const ipv6Refusal = kernelHasIpv6()
    ? tryServices(make({ balancesIpv6: true }), PROBE_IPV6)
    : "this kernel has no IPv6";
  const features = { balancesIpv6: ipv6Refusal === undefined, algorithms };
  return {
    ...features,
    create: (timeouts) => make(features, timeouts),
    ...(ipv6Refusal === undefined ? {} : { ipv6Refusal }),
  };
}

/**
 * Applies services in a new network namespace and reads them back.
 * @returns the reason why the driver cannot balance them, or undefined when it can
 */
function tryServices(driver: LoadBalancer, services: readonly VirtualService[]): string | undefined {
  try {
    return inNewNetworkNamespace(() => {
      setLoopbackUp();
      driver.apply(services);
      const faults = driver.observe(services).filter(({ state }) => state !== "present");
      driver.clear();
      if (faults.length === 0) return undefined;
      return `the kernel's state differs from what was written: ${faults.map(({ part, state }) => `${part} ${state}`).join(", ")}`;
    });
  } catch (error) {
    if (error instanceof Error) return error.message;
    throw error;
  } finally {
    closePending();
  }
}

function setLoopbackUp(): void {
  using socket = RouteSocket.open();
  socket.execute(setLink({ name: "lo" }, { up: true }));
}
