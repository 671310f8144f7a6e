/** Checks the wanted services before anything is written. */
import { isIPv4, isIPv6 } from "node:net";
import { bytesToIp, ipToBytes } from "../native-bindings/address-text.js";
import { WantedServiceError } from "./errors.js";
import { type Family, familyOfAddress, familyOfService } from "./family.js";
import { portKeysOf } from "./frontends.js";
import { algorithmOf, type DriverFeatures, MARK_MAX, MARK_MIN, type VirtualService } from "./load-balancer.js";
import { type ServiceChanges, sameFrontends } from "./service-changes.js";

/** The most destinations of a service: the nf_tables driver numbers a service's slots with 14 bits. */
export const DESTINATIONS_MAX = 16384;

/**
 * Checks new and changed services. Conflicts between services are checked only when a service was added or changed its mark,
 * virtual address or ports, so a changed destination adds no cost.
 * @param driver the driver that is to balance the services
 * @throws WantedServiceError
 */
export function validateChanges(
  { added, changed }: ServiceChanges,
  wanted: readonly VirtualService[],
  driver: DriverFeatures,
): void {
  for (const service of added) validateService(service, driver);
  for (const { after } of changed) validateService(after, driver);
  const keysChanged = changed.some(({ before, after }) => before.mark !== after.mark || !sameFrontends(before, after));
  if (added.length > 0 || keysChanged) validateTogether(wanted);
}

/**
 * Checks one service on its own.
 * @throws WantedServiceError for the first problem that is found
 */
export function validateService(service: VirtualService, driver: DriverFeatures): void {
  const { id, mark, virtual, published } = service;
  const family = familyOfService(service);
  if (!Number.isInteger(mark) || mark < MARK_MIN || mark > MARK_MAX) {
    throw new WantedServiceError("mark-out-of-range", { id, mark });
  }
  const algorithm = algorithmOf(service);
  const available = driver.algorithms ?? ["round-robin"];
  if (!available.includes(algorithm)) throw new WantedServiceError("no-algorithm", { id, algorithm, available });
  if (virtual) {
    for (const field of ["address", "sourceAddress"] as const) validateAddress(id, field, virtual[field], family);
  }
  if (family === "ip6" && !driver.balancesIpv6) {
    throw new WantedServiceError("no-ipv6", { id, address: virtual?.address ?? "::" });
  }
  for (const { protocol, port } of published) {
    if (!Number.isInteger(port) || port < 1 || port > 65535) {
      throw new WantedServiceError("bad-port", { id, port: `${protocol}/${port}` });
    }
  }
  validateDestinations(service, family);
}

/**
 * Checks that services do not conflict with each other.
 * @throws WantedServiceError when two services have the same id, mark, virtual address or published port
 */
export function validateTogether(services: readonly VirtualService[]): void {
  const ids = new Set<string>();
  const marks = new Map<number, string>();
  const addresses = new Map<string, string>();
  const ports = new Map<string, string>();
  for (const service of services) {
    const { id, mark, virtual } = service;
    if (ids.has(id)) throw new WantedServiceError("duplicate-id", { id });
    ids.add(id);
    const sameMark = claim(marks, mark, id);
    if (sameMark) throw new WantedServiceError("duplicate-mark", { mark, ids: [sameMark, id] });
    const address = virtual?.address;
    const sameAddress = address && claim(addresses, address, id);
    if (sameAddress) throw new WantedServiceError("duplicate-virtual-address", { address, ids: [sameAddress, id] });
    for (const port of portKeysOf(service)) {
      const samePort = claim(ports, port, id);
      if (samePort) throw new WantedServiceError("duplicate-published-port", { port, ids: [samePort, id] });
    }
  }
}

/** Lists of destinations that were found to be valid. They are remembered because services and namespaces share them. */
const goodDestinations = new WeakMap<object, Family>();

function validateDestinations({ id, destinations }: VirtualService, family: Family): void {
  if (goodDestinations.get(destinations) === family) return;
  if (destinations.length > DESTINATIONS_MAX) {
    throw new WantedServiceError("too-many-destinations", { id, count: destinations.length, limit: DESTINATIONS_MAX });
  }
  const seen = new Set<string>();
  for (const { address, weight, isUnreachable } of destinations) {
    validateAddress(id, "destination", address, family);
    if (!Number.isInteger(weight) || weight < 0 || weight > (isUnreachable ? 0 : 65535)) {
      throw new WantedServiceError("bad-weight", { id, address, weight });
    }
    if (seen.has(address)) throw new WantedServiceError("duplicate-destination", { id, address });
    seen.add(address);
  }
  goodDestinations.set(destinations, family);
}

/**
 * Checks an address. Only one spelling of each address is valid, because addresses are compared with those that the kernel
 * reports.
 */
function validateAddress(id: string, field: string, address: string, family: Family): void {
  if (!isIPv4(address) && !isPlainIpv6(address)) throw new WantedServiceError("bad-address", { id, field, address });
  if (familyOfAddress(address) !== family) throw new WantedServiceError("other-family", { id, field, address });
}

/** Whether an address is written as RFC 5952 says and has no zone. IPv4-mapped addresses are not valid. */
function isPlainIpv6(address: string): boolean {
  return isIPv6(address) && !/[%.]/.test(address) && bytesToIp(ipToBytes(address)) === address;
}

/**
 * Assigns a key to a service unless it is taken.
 * @returns the id of the service that has the key already, or undefined when it is now assigned to `id`
 */
function claim<K>(owners: Map<K, string>, key: K, id: string): string | undefined {
  const owner = owners.get(key);
  if (owner === undefined) owners.set(key, id);
  return owner;
}
