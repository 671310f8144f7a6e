/** Describes IPVS services and destinations as plain data. */

export type IpvsFamily = "ipv4" | "ipv6";
export type IpvsProtocol = "tcp" | "udp" | "sctp";

/** The key of a virtual service: either a firewall mark, or protocol, address and port. */
export type IpvsServiceKey =
  | { readonly family: IpvsFamily; readonly mark: number }
  | {
      readonly family: IpvsFamily;
      readonly protocol: IpvsProtocol;
      readonly address: string;
      readonly port: number;
    };

export interface IpvsService {
  readonly key: IpvsServiceKey;
  /** Name of the scheduler: `rr`, `wrr`, `lc`, `mh` …; at most 15 bytes. */
  readonly scheduler: string;
  /**
   * Flags of the service, IP_VS_SVC_F_*. IP_VS_SVC_F_HASHED is removed from what the kernel reports, because it says only that
   * the service is in place.
   */
  readonly flags: number;
  /** Persistence timeout in seconds; 0 without persistence. */
  readonly persistenceTimeoutS: number;
  /**
   * Granularity of the persistence: clients with the same prefix of this many bits go to the same destination. 32 (IPv4) and 128
   * (IPv6) treat each client separately.
   */
  readonly persistencePrefixBits: number;
}

/** The forwarding method, by which packets reach a destination. Only `masquerade` can change addresses. */
export type IpvsForwarding = "masquerade" | "local" | "tunnel" | "route" | "bypass";

/** How packets are encapsulated for a destination with the forwarding method `tunnel`. */
export interface IpvsTunnel {
  readonly type: "ipip" | "gue" | "gre";
  readonly port: number;
  readonly flags: number;
}

export interface IpvsDestination {
  readonly family: IpvsFamily;
  readonly address: string;
  /**
   * Port of the destination. With a service that is selected by mark it is 0, and the port stays the one that the client called.
   */
  readonly port: number;
  readonly forwarding: IpvsForwarding;
  /** Weight of the destination. With 0 it keeps its connections and gets no new ones. */
  readonly weight: number;
  /**
   * The number of connections above which the destination gets no new ones, until it falls below the lower threshold; 0 means no
   * limit.
   */
  readonly upperThreshold: number;
  readonly lowerThreshold: number;
  readonly tunnel: IpvsTunnel;
}

/** Counters of a service or destination since it was added. */
export interface IpvsStatistics {
  readonly connections: number;
  readonly packetsIn: number;
  readonly packetsOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

/** A service as the kernel reports it. */
export interface IpvsServiceReport extends IpvsService {
  readonly statistics: IpvsStatistics;
}

/** A destination as the kernel reports it. */
export interface IpvsDestinationReport extends IpvsDestination {
  readonly activeConnections: number;
  readonly inactiveConnections: number;
  readonly persistentConnections: number;
  readonly statistics: IpvsStatistics;
}

/** Timeouts of idle entries in the connection table, in seconds. In a request, 0 leaves a timeout unchanged. */
export interface IpvsTimeouts {
  readonly tcpS: number;
  readonly tcpFinS: number;
  readonly udpS: number;
}

const PLAIN_TUNNEL: IpvsTunnel = { type: "ipip", port: 0, flags: 0 };

/** Creates a service that is selected by a firewall mark and has no persistence. */
export function markService(mark: number, scheduler: string, family: IpvsFamily = "ipv4"): IpvsService {
  return {
    key: { family, mark },
    scheduler,
    flags: 0,
    persistenceTimeoutS: 0,
    persistencePrefixBits: family === "ipv6" ? 128 : 32,
  };
}

/**
 * Creates a destination for a service that is selected by a firewall mark, with masquerading. Its address family is that of the
 * address, which must also be the service's.
 */
export function masqueradedDestination(address: string, weight: number): IpvsDestination {
  return {
    family: address.includes(":") ? "ipv6" : "ipv4",
    address,
    port: 0,
    forwarding: "masquerade",
    weight,
    upperThreshold: 0,
    lowerThreshold: 0,
    tunnel: PLAIN_TUNNEL,
  };
}

/** Describes a service's key for error texts: `fwmark 256`, `fwmark 256 of ipv6`, `tcp 10.0.0.9:80`. */
export function describeServiceKey(key: IpvsServiceKey): string {
  if ("mark" in key) return `fwmark ${key.mark}${key.family === "ipv6" ? " of ipv6" : ""}`;
  return `${key.protocol} ${formatAddressPort(key.address, key.port)}`;
}

/** Formats an address with its port: `10.0.0.9:80`, `[fd00::9]:80`. */
export function formatAddressPort(address: string, port: number): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}
