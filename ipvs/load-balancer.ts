/**
 * Service load balancing in one network namespace: either a sandbox, whose clients call virtual addresses, or the ingress
 * sandbox, where packets for published ports arrive. There are two drivers with the same interface: IPVS with firewall marks, and
 * nf_tables.
 */
import type { TransportProtocol } from "../netns/packet-filter/rules.js";

/** The lowest {@link VirtualService.mark}; Docker Swarm also counts its marks from 256. */
export const MARK_MIN = 256;
/** The highest {@link VirtualService.mark}: the nf_tables driver has 24 bits for a mark in the names and keys of its maps. */
export const MARK_MAX = 65535 * 256;

export interface Destination {
  /** The backend's address, of the same address family as the service. */
  readonly address: string;
  /**
   * The backend's share of new connections, 0…65535. With 0 it drains: it keeps its TCP connections and gets no new ones, and its
   * UDP flows move to another backend, if there is one.
   */
  readonly weight: number;
  /**
   * Whether packets do not get to the backend at present; its weight is 0 then. It keeps its established connections, and one that it
   * has not answered yet moves to another backend with the next packet.
   */
  readonly isUnreachable?: boolean;
  /** Whether its weight is 0 only because others are preferred. It does not drain, so it keeps its UDP flows too. */
  readonly isSpare?: boolean;
  /** Whether its removal aborts the connections of the namespace's own programs at once. Only `applyWithAborts` reads it. */
  readonly abortsClients?: boolean;
}

/**
 * How a backend is chosen for a new connection. Source hash looks at the client's address alone, and moves few clients when
 * backends come and go; namespaces with the same driver and backends agree on it.
 */
export type Algorithm = "round-robin" | "source-hash" | "least-connections";

export const ALGORITHMS: readonly Algorithm[] = ["round-robin", "source-hash", "least-connections"];

/**
 * A service with the backends that its connections are balanced over.
 *
 * A service has one address family, that of its virtual address, or {@link family} when it has none; its source address and destinations
 * are of the same family. Addresses are IPv4, or IPv6 as RFC 5952 writes it. A service of both families is
 * passed as two services, with ids and marks of their own.
 */
export interface VirtualService {
  /**
   * Id of the service, unique in the namespace and stable: service id "/" network id, followed by "/6" for the second address
   * family.
   */
  readonly id: string;
  /** Firewall mark of the service, unique in the namespace and stable as long as the service exists; 256…65535 × 256. */
  readonly mark: number;
  /**
   * The virtual address that clients in this namespace call. It becomes a local route with `sourceAddress` as its preferred
   * source, and is never assigned to an interface. Absent for a service that is only published.
   */
  readonly virtual?: { readonly address: string; readonly sourceAddress: string };
  /** The address family of a service without a virtual address; IPv4 when absent. */
  readonly family?: "ip" | "ip6";
  /** Published ports, for which packets arrive from outside at any local address of the service's family (ingress sandbox only). */
  readonly published: readonly { readonly protocol: TransportProtocol; readonly port: number }[];
  /**
   * The backends. The destination port of a packet is never changed here. Without any destination, every connection is refused at
   * once.
   */
  readonly destinations: readonly Destination[];
  /** Round robin when absent. */
  readonly algorithm?: Algorithm;
}

export interface DestinationDrift {
  /** Id of the wanted service; "" for an object that belongs to none. */
  readonly serviceId: string;
  readonly mark: number;
  /**
   * The part that is described: `route`, `mark` (the rules that lead to the service, or refuse its connections), `service`,
   * `setting`, or a destination's address.
   */
  readonly part: string;
  readonly state: "present" | "missing" | "different" | "extra";
  readonly wanted?: string;
  readonly found?: string;
  readonly weight?: number;
  /** The number of connections that the kernel currently counts for this destination, where it counts them. */
  readonly connections?: number;
}

export interface ApplyResult {
  /** Number of kernel objects written plus connections ended. */
  readonly changed: number;
}

/** Bytes are those of whole IP packets. A connection is also a flow of datagrams. */
export interface TrafficCounts {
  readonly connections: number;
  /** From clients to backends. */
  readonly requestBytes: number;
  readonly responseBytes: number;
}

export interface BackendTraffic extends TrafficCounts {
  readonly serviceId: string;
  readonly address: string;
}

/** Counts the traffic that a load balancer passes on, from the first call of {@link around}. The thread must be in its namespace. */
export interface TrafficCounter {
  /**
   * Runs `apply`, which brings the load balancer to `wanted`, and keeps the counts of what it removes.
   * @throws only what `apply` throws
   */
  around<T>(wanted: readonly VirtualService[], apply: () => T): T;
  /**
   * Returns the traffic since the last call, of the backends that had any.
   * @throws Error when the kernel cannot count
   */
  take(): readonly BackendTraffic[];
}

/**
 * Balances the services of the network namespace that the calling thread is in; each namespace needs an instance of its own. It
 * is synchronous, so it belongs in the data-plane Worker. Before services are applied, `lo` must be up and the services' source
 * addresses must be assigned in the namespace. No interface answers ARP requests or neighbour solicitations for a virtual
 * address.
 *
 * The order of changes is part of the contract. A backend is added before its service, and the service before the virtual address
 * and the published port that lead to it; removal happens in the opposite order. Connections to a removed destination do not
 * linger: established TCP connections are reset or end, and UDP flows move to another backend with the next packet.
 *
 * An instance keeps a reference to the list that it applied last, and compares by identity first. So pass the same objects for
 * what did not change, and share lists of destinations between namespaces.
 */
export interface LoadBalancer {
  readonly name: "ipvs" | "nftables";
  /**
   * Whether the driver balances IPv6 services. Where it is false, they are rejected, and names have to resolve to the backends
   * themselves.
   */
  readonly balancesIpv6: boolean;
  /** The algorithms that the driver has on this kernel; only round robin when absent. A service with another one is rejected. */
  readonly algorithms?: readonly Algorithm[];
  /** Absent for a driver that counts no traffic. */
  readonly counter?: TrafficCounter;
  /**
   * Brings the namespace's services to exactly `wanted`. It writes what differs from the last apply; the first time, and after
   * {@link observe} found a drift, it writes what differs from the kernel's state.
   * @throws WantedServiceError before anything is written, LoadBalancerWriteError when the kernel refuses
   */
  apply(wanted: readonly VirtualService[]): ApplyResult;
  /** Compares the kernel's state with `wanted` without writing anything, and reports connection counts. */
  observe(wanted: readonly VirtualService[]): readonly DestinationDrift[];
  /**
   * Reports on a few of the wanted services as {@link observe} does, at a cost that does not grow with the others.
   * @param some members of `wanted`
   * @returns undefined when one of them may have drifted, so that only {@link observe} can tell
   */
  confirm?(wanted: readonly VirtualService[], some: readonly VirtualService[]): readonly DestinationDrift[] | undefined;
  /** Removes everything that the driver ever wrote in this namespace, except for settings. */
  clear(): void;
}

/** What a kernel lets a driver do. */
export type DriverFeatures = Pick<LoadBalancer, "balancesIpv6" | "algorithms">;

/** Returns whether a backend's UDP flows have to move, provided that another one takes new connections. */
export function drains({ weight, isSpare }: Destination): boolean {
  return weight === 0 && !isSpare;
}

export function algorithmOf({ algorithm }: VirtualService): Algorithm {
  return algorithm ?? "round-robin";
}
