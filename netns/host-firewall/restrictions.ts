/** Tells the rules that an operator has written for some clients or ports from default policies. The module is pure. */
import { DOCKER_USER } from "./docker-user-plan.js";
import {
  type BlockingRule,
  type Firewall,
  type FirewallRule,
  type PlacedRule,
  type ProbePacket,
  tracePacket,
} from "./evaluate.js";

/** Our own chains, Tailscale's, and those by which ufw applies its policy to some ports without logging. */
const FOREIGN_CHAIN = /^(?:TSWARM-|ts-|ufw6?-skip-to-policy-)/;
/** No program puts its default policy into these. */
const OPERATOR_CHAINS: readonly string[] = [DOCKER_USER, "ufw-user-forward", "ufw6-user-forward"];
/** No link has a slash in its name. */
const OTHER_LINK = "other/";

/** Returns a firewall without the rules that are known to be those of programs. */
export function operatorRules<T extends Firewall>(firewall: T): T {
  return withoutRules(firewall, ({ chain }) => FOREIGN_CHAIN.test(chain));
}

export function withoutRules<T extends Firewall>(firewall: T, isLeftOut: (rule: PlacedRule) => boolean): T {
  const chains = [...firewall.chains].map(
    ([chain, rules]) => [chain, rules.filter((rule) => !isLeftOut({ chain, rule }))] as const,
  );
  return { ...firewall, chains: new Map(chains) };
}

/** Returns whether a rule accepts a forwarded packet whatever its client, its port and the link on which it arrives. */
export function acceptsAll(rule: FirewallRule, packet: ProbePacket): boolean {
  return verdictForAll(rule, packet) === "accept";
}

/** Engines before 28 end that chain with a RETURN, so no packet meets what `iptables -A` adds to it. */
export function endsDockerUser({ chain, rule }: PlacedRule, packet: ProbePacket): boolean {
  return chain === DOCKER_USER && verdictForAll(rule, packet) === "return";
}

function verdictForAll(rule: FirewallRule, { family, outInterface, protocol }: ProbePacket): string | undefined {
  const { applies, verdict } = rule.evaluate({ ...firstPacket(OTHER_LINK, outInterface!, protocol), family });
  return applies === true ? verdict?.kind : undefined;
}

export function passesOperatorChain(way: readonly PlacedRule[]): boolean {
  return way.some(({ chain }) => OPERATOR_CHAINS.includes(chain));
}

/**
 * Finds a rule by which the operator decides who reaches the bridge. A rule that accepts everything for the bridge
 * would cancel it.
 * @param links those on which clients arrive
 * @returns a rule that drops, or else one that admits some clients; undefined if there is only a default policy
 */
export function findRestriction(
  firewall: Firewall,
  bridge: string,
  links: readonly string[],
  family?: ProbePacket["family"],
): BlockingRule | undefined {
  for (const link of links) {
    for (const protocol of ["tcp", "udp"] as const) {
      const packet = { ...firstPacket(link, bridge, protocol), family };
      const own = withoutRules(operatorRules(firewall), ({ rule }) => acceptsAll(rule, packet));
      const { ways, undecided } = tracePacket(own, packet);
      const elsewhere = { ...packet, inInterface: OTHER_LINK, outInterface: OTHER_LINK };
      const isDefault = (way: readonly PlacedRule[]): boolean =>
        !passesOperatorChain(way) && (way.at(-1)?.rule.evaluate(elsewhere).applies ?? way.length === 0);
      const drop = ways.find((way) => !isDefault(way))?.at(-1);
      const rule = drop?.rule ?? undecided[0];
      if (rule) return { chain: drop?.chain ?? own.baseChain, rule: rule.text };
    }
  }
  return undefined;
}

function firstPacket(inInterface: string, outInterface: string, protocol: ProbePacket["protocol"]): ProbePacket {
  return { hook: "forward", inInterface, outInterface, protocol, state: "new", translated: true };
}
