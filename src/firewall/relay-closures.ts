/**
 * Finds the published ports that the host's rules close to IPv4 strangers. IPv6 clients of the relay are not forwarded, and
 * so would not meet those rules.
 */
import { isPublicAddress } from "../model/network/public-address.js";
import { coversAddress } from "../model/ports/host-address.js";
import { closingRule, familyOf, type InterfaceAddress, type Outcome, outcomeOf } from "./outcome.js";
import { type PublishingHost, sandboxAddress } from "./published-ports.js";

/** A port at which the relay listens, or a range, of which only the first port is judged. */
export interface RelayedPort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  readonly count: number;
  /** The port to which the host forwards its IPv4 clients. */
  readonly targetPort: number;
  readonly addresses?: readonly string[] | undefined;
}

export interface RelayClosure extends RelayedPort {
  /** The rule or policy that stops IPv4 clients. */
  readonly blockedBy: string;
  /** Whether it stops all clients, and not only those of the internet. */
  readonly isForAll: boolean;
}

export interface JudgedPorts {
  readonly ports: readonly RelayedPort[];
  /** Those of them that are closed. */
  readonly closures: readonly RelayClosure[];
}

/** These stand for the internet. They are far apart, so that a list of banned networks does not have them all. */
const STRANGERS = {
  4: [23, 41, 62, 101, 131, 177, 190, 211].map((first) => `${first}.77.77.77`),
  6: ["2407", "2607", "2807", "2a07"].map((first) => `${first}:7777::77`),
} as const;

/** The function is pure. */
export function relayClosures(host: PublishingHost, ports: readonly RelayedPort[]): readonly RelayClosure[] {
  return ports.flatMap((port) => closureOf(host, port) ?? []);
}

function closureOf(host: PublishingHost, relayed: RelayedPort): RelayClosure | undefined {
  const { firewalls, hostAddresses, bridge, bridgeSubnet } = host;
  if (!bridgeSubnet) return undefined;
  const { protocol, port, targetPort, addresses } = relayed;
  const isOpenAt = ({ link, address }: InterfaceAddress) =>
    addresses?.some((one) => coversAddress(one, { interfaceName: link, address })) ?? true;
  const { 4: four = [], 6: six = [] } = Object.groupBy(hostAddresses.filter(isOpenAt), familyOf);
  const target = { link: bridge, address: sandboxAddress(bridgeSubnet), port: targetPort };

  /** Returns an outcome if all these clients are stopped at all these addresses. */
  const stopOf = (called: readonly InterfaceAddress[], clients: readonly (string | undefined)[]) => {
    let outcome: Outcome | undefined;
    for (const hostAddress of called) {
      const family = familyOf(hostAddress);
      const path = { firewalls: firewalls[family], hostAddress, port: { protocol, port } };
      for (const client of clients) {
        outcome = outcomeOf({ ...path, target: family === 4 ? target : undefined }, client);
        if (outcome.state !== "closed") return undefined;
      }
    }
    return outcome;
  };

  // Rules often close the uplink alone, and leave a VPN or a private network open.
  const publicSix = six.filter(({ address }) => isPublicAddress(address));
  const uplinks = four.filter(({ link }) => publicSix.some((one) => one.link === link));
  const forStrangers = stopOf(uplinks.length > 0 ? uplinks : four, STRANGERS[4]);
  if (!forStrangers) return undefined;
  const isForAll = stopOf(four, [undefined]) !== undefined;
  // With such rules for IPv6 too, the operator has chosen the clients of both families.
  if (!isForAll && stopOf(publicSix, STRANGERS[6])) return undefined;
  return { ...relayed, blockedBy: closingRule(forStrangers), isForAll };
}
