/**
 * Describes the IPVS services of one namespace as plain data, in one form for wanted and actual ones, so that they can be
 * compared.
 */
import {
  describeServiceKey,
  formatAddressPort,
  type IpvsDestination,
  type IpvsServiceKey,
  masqueradedDestination,
} from "../../native-bindings/ipvs/objects.js";
import type { IpvsSocket } from "../../native-bindings/ipvs/socket.js";
import { familyOfService } from "../family.js";
import { MARK_MAX, MARK_MIN, type VirtualService } from "../load-balancer.js";
import { inNamespaceOrder } from "../slots.js";
import { scheduledService, schedulerOf } from "./schedulers.js";
import { isUdpMark } from "./udp-services.js";

export type MarkKey = Extract<IpvsServiceKey, { readonly mark: number }>;

export interface IpvsServiceState {
  readonly key: MarkKey;
  readonly scheduler: string;
  /** Whether the service has the flags that this driver gives its scheduler, and no persistence. */
  readonly plain: boolean;
  /** Destinations by `address:port`. The port is 0 for a service that is selected by a firewall mark. */
  readonly destinations: ReadonlyMap<string, IpvsDestination>;
  /** Connection counts of the kernel by `address:port`; absent in a wanted state. */
  readonly connections?: ReadonlyMap<string, number>;
}

/**
 * Services by their key in words: `fwmark 300`, `fwmark 300 of ipv6`. The kernel may have services of both address families with
 * the same mark.
 */
export type IpvsState = ReadonlyMap<string, IpvsServiceState>;

export interface KernelIpvs {
  readonly services: IpvsState;
  /** Descriptions of services that other programs created: services by address, or with a mark that this driver never assigns. */
  readonly foreign: readonly string[];
}

export function wantedIpvs(services: readonly VirtualService[]): IpvsState {
  return new Map(
    services.map((service) => {
      const destinations = new Map<string, IpvsDestination>();
      for (const { address, weight } of inNamespaceOrder(service)) {
        destinations.set(formatAddressPort(address, 0), masqueradedDestination(address, weight));
      }
      const key = keyOf(service);
      return [describeServiceKey(key), { key, scheduler: schedulerOf(service), plain: true, destinations }];
    }),
  );
}

export function keyOf(service: VirtualService): MarkKey {
  return { family: familyOfService(service) === "ip6" ? "ipv6" : "ipv4", mark: service.mark };
}

/**
 * Reads all IPVS services of the namespace.
 * @throws NetlinkError, NetlinkTransportError, NetlinkFormatError
 */
export function readIpvs(socket: IpvsSocket): KernelIpvs {
  const services = new Map<string, IpvsServiceState>();
  const foreign: string[] = [];
  for (const { key, scheduler, flags, persistenceTimeoutS } of socket.services()) {
    if (!("mark" in key) || !isOwnMark(key.mark)) {
      foreign.push(`${describeServiceKey(key)} ${scheduler}`);
      continue;
    }
    const destinations = new Map<string, IpvsDestination>();
    const connections = new Map<string, number>();
    for (const report of socket.destinations(key)) {
      const { activeConnections, inactiveConnections, persistentConnections, statistics, ...destination } = report;
      const name = formatAddressPort(destination.address, destination.port);
      destinations.set(name, destination);
      connections.set(name, activeConnections + inactiveConnections);
    }
    const plain = flags === scheduledService(key.mark, scheduler).flags && persistenceTimeoutS === 0;
    services.set(describeServiceKey(key), { key, scheduler, plain, destinations, connections });
  }
  return { services, foreign };
}

function isOwnMark(mark: number): boolean {
  return (mark >= MARK_MIN && mark <= MARK_MAX) || isUdpMark(mark);
}

export function sameDestination(one: IpvsDestination, other: IpvsDestination): boolean {
  return (
    one.weight === other.weight &&
    one.forwarding === other.forwarding &&
    one.upperThreshold === other.upperThreshold &&
    one.lowerThreshold === other.lowerThreshold
  );
}
