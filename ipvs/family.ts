/** The two address families, named as nf_tables names them. Each service has one of them. */
import { AF_INET, AF_INET6 } from "../native-bindings/libc.js";
import { kernelHasIpv6 } from "../netns/packet-filter/kernel-families.js";
import type { VirtualService } from "./load-balancer.js";

export type Family = "ip" | "ip6";

export function familyOfAddress(address: string): Family {
  return address.includes(":") ? "ip6" : "ip";
}

export function familyOfService({ virtual, family = "ip" }: VirtualService): Family {
  return virtual ? familyOfAddress(virtual.address) : family;
}

export const FAMILIES: readonly Family[] = ["ip", "ip6"];

/** The AF_* number of each address family. */
export const AF: Readonly<Record<Family, number>> = { ip: AF_INET, ip6: AF_INET6 };

/** The address families that the kernel supports: both, or IPv4 alone. */
export function kernelFamilies(): readonly Family[] {
  return kernelHasIpv6() ? FAMILIES : ["ip"];
}

/** The address families of the given services. */
export function familiesOf(services: readonly VirtualService[]): readonly Family[] {
  return FAMILIES.filter((family) => services.some((service) => familyOfService(service) === family));
}

export function hasIpv6(services: readonly VirtualService[]): boolean {
  return services.some((service) => familyOfService(service) === "ip6");
}

/** The services of one address family; the same list when it has no others. */
export function ofFamily(services: readonly VirtualService[], family: Family): readonly VirtualService[] {
  return services.every((service) => familyOfService(service) === family)
    ? services
    : services.filter((service) => familyOfService(service) === family);
}

/**
 * Whether the rules or tables of an address family are needed: those of IPv4 always, those of IPv6 while there are IPv6 services.
 */
export function isFamilyNeeded(family: Family, services: readonly VirtualService[]): boolean {
  return family === "ip" || hasIpv6(services);
}
