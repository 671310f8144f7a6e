/** Spares a resync the ports of large ranges while the sets are known to have them. The module is pure. */
import { type Family, isFamilyNeeded, ofFamily } from "../family.js";
import type { VirtualService } from "../load-balancer.js";
import { type FoundSets, NO_SETS } from "./mark-sets.js";
import { markedFrontends } from "./udp-services.js";

/** Up to this number, the ports of a service are quickly read. */
const FEW_PORTS = 64;

export interface Abridged {
  /** The services with one port of each protocol, which need the same of IPVS and the same routes. */
  readonly services: readonly VirtualService[];
  /** The sets that these services would have. */
  readonly sets: Readonly<Record<Family, FoundSets>>;
}

/** Returns undefined when nothing would be gained. */
export function abridge(wanted: readonly VirtualService[]): Abridged | undefined {
  if (wanted.every(({ published }) => published.length <= FEW_PORTS)) return undefined;
  const services = wanted.map((service) => ({
    ...service,
    published: [...new Map(service.published.map((port) => [port.protocol, port])).values()],
  }));
  const setsOf = (family: Family): FoundSets =>
    isFamilyNeeded(family, services)
      ? { exists: true, intact: true, frontends: markedFrontends(ofFamily(services, family)) }
      : NO_SETS;
  return { services, sets: { ip: setsOf("ip"), ip6: setsOf("ip6") } };
}
