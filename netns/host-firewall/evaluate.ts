/**
 * Works out what a firewall does with a packet, as far as its rules tell. A rule may depend on something that is not known about
 * the packet (a mark, a client's address). Then both outcomes are possible, and a packet that may pass is never reported as
 * stopped. All functions are pure.
 */
import type { Verdict } from "../../native-bindings/nftables/expression.js";

/** A packet on its way through the host. Absent fields are not known. */
export interface ProbePacket {
  readonly hook: "prerouting" | "input" | "forward";
  /** IPv4 when absent. */
  readonly family?: "ip" | "ip6";
  readonly inInterface: string;
  /** The output interface of a forwarded packet. */
  readonly outInterface?: string;
  readonly protocol: "tcp" | "udp" | "sctp" | "esp";
  readonly source?: string;
  readonly destination?: string;
  readonly sourcePort?: number;
  readonly destinationPort?: number;
  /** Where the client has sent the packet, before any translation. */
  readonly original?: { readonly address: string; readonly port: number };
  readonly state: "new" | "established";
  /** Whether the packet's destination address was translated. */
  readonly translated: boolean;
  /** Whether its original destination is no address of this host. */
  readonly isForOtherHost?: boolean;
}

/** Whether something is true; undefined when that cannot be decided. */
export type Decidable = boolean | undefined;

export interface RuleResult {
  readonly applies: Decidable;
  /** Undefined for a rule that may do anything with the packet, such as handing it to a program. */
  readonly verdict: Verdict | undefined;
}

export interface FirewallRule {
  /** The rule in the notation of its tool, to be shown to people. */
  readonly text: string;
  /** The text of the named sets that the rule looks up. */
  readonly sets?: string;
  /** The number by which nft(8) refers to the rule. */
  readonly handle?: bigint | undefined;
  readonly evaluate: (packet: ProbePacket) => RuleResult;
}

export interface Firewall {
  readonly chains: ReadonlyMap<string, readonly FirewallRule[]>;
  readonly baseChain: string;
  readonly policy: "accept" | "drop";
}

/** The rule or policy that stops a packet. */
export interface BlockingRule {
  readonly chain: string;
  /** The rule's text; undefined when the chain's policy stops the packet. */
  readonly rule?: string;
}

export interface PlacedRule {
  readonly chain: string;
  readonly rule: FirewallRule;
}

/** All that may become of a packet in one firewall. */
export interface Trace {
  readonly mayPass: boolean;
  /** What may stop the packet, in the order of the rules. */
  readonly stops: readonly BlockingRule[];
  /** For each stop, the jumps that lead there and then its rule; nothing for a policy. */
  readonly ways: readonly (readonly PlacedRule[])[];
  /** The rules on its way of which it is not known whether they apply, or what they do. */
  readonly undecided: readonly FirewallRule[];
  /** The chains that it may enter. */
  readonly chains: ReadonlySet<string>;
}

/** Limit of nested jumps; nf_tables refuses deeper ones (NFT_JUMP_STACK_SIZE). */
const MAX_DEPTH = 16;

/**
 * Finds the rule or policy that stops a packet.
 * @returns undefined when the packet may pass, depending on what is not known about it
 */
export function findBlockingRule(firewall: Firewall, packet: ProbePacket): BlockingRule | undefined {
  const { mayPass, stops } = tracePacket(firewall, packet);
  return mayPass ? undefined : stops.at(-1);
}

export function tracePacket(firewall: Firewall, packet: ProbePacket): Trace {
  const ways: (readonly PlacedRule[])[] = [];
  const undecided: FirewallRule[] = [];
  const chains = new Set<string>();
  let mayPass = false;

  /**
   * Follows the rules of a chain.
   * @returns whether the packet may reach the end of the chain
   */
  const walk = (chain: string, jumps: readonly PlacedRule[]): boolean => {
    let mayReturn = false;
    chains.add(chain);
    for (const rule of firewall.chains.get(chain) ?? []) {
      const { applies, verdict } = rule.evaluate(packet);
      if (applies === false || verdict?.kind === "continue") continue;
      let mayGoOn = applies === undefined || verdict === undefined;
      if (mayGoOn) undecided.push(rule);
      const way = [...jumps, { chain, rule }];
      switch (verdict?.kind) {
        case undefined:
          mayPass = true;
          ways.push(way);
          break;
        case "accept":
          mayPass = true;
          break;
        case "drop":
          ways.push(way);
          break;
        case "return":
          mayReturn = true;
          break;
        case "jump":
          if (way.length === MAX_DEPTH || walk(verdict.chain, way)) mayGoOn = true;
          break;
        case "goto":
          if (way.length === MAX_DEPTH || walk(verdict.chain, way)) mayReturn = true;
          break;
        default:
          mayGoOn = true;
      }
      if (!mayGoOn) return mayReturn;
    }
    return true;
  };

  if (walk(firewall.baseChain, [])) {
    if (firewall.policy === "accept") mayPass = true;
    else ways.push([]);
  }
  const stops = ways.map((way): BlockingRule => {
    const last = way.at(-1);
    return last ? { chain: last.chain, rule: last.rule.text } : { chain: firewall.baseChain };
  });
  return { mayPass, stops, ways, undecided, chains };
}
