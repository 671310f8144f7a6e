/**
 * Works out what a firewall does with a packet, as far as its rules tell. A rule may depend on something that is not known about
 * the packet (a mark, a client's address). Then both outcomes are possible, and a packet that may pass is never reported as
 * stopped. All functions are pure.
 */
import type { Verdict } from "../../native-bindings/nftables/expression.js";

/** A packet on its way through the host. Absent fields are not known. */
export interface ProbePacket {
  readonly hook: "input" | "forward";
  readonly inInterface: string;
  /** The output interface of a forwarded packet. */
  readonly outInterface?: string;
  readonly protocol: "tcp" | "udp" | "esp";
  readonly source?: string;
  readonly destination?: string;
  readonly destinationPort?: number;
  readonly state: "new" | "established";
  /** Whether the packet's destination address was translated. */
  readonly translated: boolean;
}

/** Whether something is true; undefined when that cannot be decided. */
export type Decidable = boolean | undefined;

export interface RuleResult {
  readonly applies: Decidable;
  readonly verdict: Verdict;
}

export interface FirewallRule {
  /** The rule in the notation of its tool, to be shown to people. */
  readonly text: string;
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

/** Limit of nested jumps; nf_tables refuses deeper ones (NFT_JUMP_STACK_SIZE). */
const MAX_DEPTH = 16;

/**
 * Finds the rule or policy that stops a packet.
 * @returns undefined when the packet may pass, depending on what is not known about it
 */
export function findBlockingRule(firewall: Firewall, packet: ProbePacket): BlockingRule | undefined {
  const stops: BlockingRule[] = [];
  let mayPass = false;

  /**
   * Follows the rules of a chain.
   * @returns whether the packet may reach the end of the chain
   */
  const walk = (chain: string, depth: number): boolean => {
    let mayReturn = false;
    for (const { text, evaluate } of firewall.chains.get(chain) ?? []) {
      const { applies, verdict } = evaluate(packet);
      if (applies === false) continue;
      let mayGoOn = applies === undefined;
      switch (verdict.kind) {
        case "accept":
          mayPass = true;
          break;
        case "drop":
          stops.push({ chain, rule: text });
          break;
        case "return":
          mayReturn = true;
          break;
        case "jump":
          if (depth === MAX_DEPTH || walk(verdict.chain, depth + 1)) mayGoOn = true;
          break;
        case "goto":
          if (depth === MAX_DEPTH || walk(verdict.chain, depth + 1)) mayReturn = true;
          break;
        default:
          mayGoOn = true;
      }
      if (!mayGoOn) return mayReturn;
    }
    return true;
  };

  if (walk(firewall.baseChain, 1)) {
    if (firewall.policy === "accept") mayPass = true;
    else stops.push({ chain: firewall.baseChain });
  }
  return mayPass ? undefined : stops.at(-1);
}
