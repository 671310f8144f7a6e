/**
 * Describes packet filter rules as data. There are two back-ends: nf_tables over netlink, and iptables-restore.
 * Both write only to tables or chains of their own, and leave all other rules of the machine alone.
 */
import type { AddressSet, ChangingSet } from "./address-set.js";
import type { PortRun } from "./port-runs.js";

/** The ICMPv6 types of a neighbour solicitation and a neighbour advertisement (RFC 4861). */
export const NEIGHBOUR_DISCOVERY_TYPES = [135, 136] as const;

export type TransportProtocol = "tcp" | "udp" | "sctp";
export type RuleFamily = NonNullable<PacketRule["family"]>;

/**
 * The conditions that a packet must meet; all given fields must match. Addresses are of the rule's family, with or without a
 * prefix length.
 */
export interface PacketMatch {
  readonly protocol?: TransportProtocol;
  /**
   * Matches ICMPv6: every message, or only neighbour solicitations and advertisements, which do the work of ARP but pass the
   * packet filter. Only for the family ip6, and without `protocol`.
   */
  readonly icmp6?: "any" | "neighbour-discovery";
  readonly source?: string;
  readonly destination?: string;
  readonly notSource?: string;
  readonly notDestination?: string;
  /** The address to which the connection was opened, before any translation; not a prefix. */
  readonly originalDestination?: string;
  /**
   * Destination ports, of which any may match; `protocol` is required. At most 65,536; a back-end writes as many rules or sets as
   * it needs.
   */
  readonly destinationPorts?: readonly number[];
  readonly sourcePort?: number;
  /** Source ports, of which any may match; not together with other ports. Only with nf_tables. */
  readonly sourcePorts?: readonly number[];
  /** Matches only TCP segments without the flag SYN; `protocol` is required. Only with nf_tables. */
  readonly lacksSyn?: true;
  /** The opposite of `lacksSyn`. */
  readonly hasSyn?: true;
  /** The name of an interface; in this field and the next three, a `*` at the end stands for any rest. */
  readonly inInterface?: string;
  readonly notInInterface?: string;
  readonly outInterface?: string;
  readonly notOutInterface?: string;
  /** Whether the destination (or, in the next field, the source) is an address of this namespace. */
  readonly destinationLocal?: boolean;
  readonly sourceLocal?: boolean;
  readonly sourceMac?: string;
  readonly mark?: { readonly value: number; readonly mask?: number };
  readonly connectionMark?: { readonly value: number; readonly mask?: number };
  readonly connectionState?: readonly ("new" | "established" | "related" | "invalid")[];
  /** Matches only connections whose destination was translated. */
  readonly isTranslated?: true;
  /** Matches only connections that have completed their handshake, or have had an answer and more. Only with nf_tables. */
  readonly isAssured?: true;
  /** Matches only TCP segments with the flag RST; `protocol` is required. Only with nf_tables. */
  readonly isReset?: true;
  /** Only with nf_tables. */
  readonly connection?: ConnectionMatch;
}

/** Conditions on a packet's connection as it was opened. Without `isReply`, packets of both directions match. */
export interface ConnectionMatch {
  /** Whether the packet comes from the side that was called. */
  readonly isReply?: boolean;
  /** Matches only connections that have any other mark. */
  readonly notMark?: number;
  /** The first and the last port that was called; `protocol` is required. */
  readonly ports?: PortRun;
  /** The address or prefix to which the connection leads after all translations. */
  readonly leadsTo?: string;
  readonly callerNotIn?: AddressSet;
  readonly destinationIn?: AddressSet | ChangingSet;
}

/** The kinds of rules, in the order in which a hook evaluates them: see stage.ts. */
export type Stage = "raw" | "mark" | "nat" | "filter";

/** The netfilter hook at which a rule is evaluated. Rules for address translation see only the first packet of a connection. */
export type PacketHook = "prerouting" | "input" | "forward" | "output" | "postrouting";

export type PacketAction =
  /**
   * Tracks the connections of each neighbour in a zone of its own, by its MAC address, because connections from two neighbours
   * may have the same addresses and ports. Where an answer could not be told apart, the second connection gets another source
   * port. Hook prerouting; only with nf_tables.
   */
  | { readonly kind: "zone" }
  /**
   * Exempts the packet from connection tracking, so that it takes no room in the table. Hooks prerouting and output; only with
   * nf_tables.
   */
  | { readonly kind: "notrack" }
  /** Rewrites the destination address. Hooks prerouting and output. */
  | { readonly kind: "dnat"; readonly address: string; readonly port?: number }
  /**
   * Rewrites the destination address to that of a slot. Connections take the slots in turn, or with `hashSeed` by the
   * hash of their source address. One whose slot is empty goes on to the next rule. Hooks prerouting and output; only
   * with nf_tables.
   */
  | { readonly kind: "dnat-slots"; readonly slots: readonly (string | undefined)[]; readonly hashSeed?: number }
  /** Redirects the packet to a port of this namespace. Hooks prerouting and output. */
  | { readonly kind: "redirect"; readonly port: number }
  /** Rewrites the source address to that of the output interface. Hook postrouting. */
  | { readonly kind: "masquerade" }
  /** Rewrites the source address. Hooks input and postrouting. */
  | { readonly kind: "snat"; readonly address: string }
  /** Moves the source address into a prefix, and keeps its remaining bits. Hook postrouting. */
  | { readonly kind: "map-source"; readonly prefix: string }
  /** Sets the packet's mark. Hooks prerouting (before routing), input, and output (where the packet is routed again). */
  | { readonly kind: "mark"; readonly value: number; readonly mask?: number }
  /** Sets the connection's mark. Hooks prerouting, input, forward and output. */
  | { readonly kind: "connection-mark"; readonly value: number; readonly mask?: number }
  /** Sets the connection's mark by the frame's source MAC address, if that is listed. Hook prerouting. */
  | { readonly kind: "connection-mark-by-mac"; readonly marks: Readonly<Record<string, number>> }
  /** Copies the connection's mark to the packet. Hooks prerouting, input and output. */
  | { readonly kind: "restore-mark"; readonly mask?: number }
  /**
   * Lowers the segment size that a TCP handshake announces; `protocol` is required. Hooks prerouting, input and forward. Without
   * `bytes`, it is what fits the routes to both ends, which only forward knows.
   */
  | { readonly kind: "clamp-mss"; readonly bytes?: number }
  /**
   * Refuses the packet at once: TCP with a reset, other protocols with ICMP port unreachable. Hooks input, forward and output.
   * With `byIcmp`, which iptables ignores, TCP gets no reset either.
   */
  | { readonly kind: "reject"; readonly byIcmp?: true }
  | { readonly kind: "drop" }
  /** Skips our remaining filter rules at this hook for the packet. */
  | { readonly kind: "accept" }
  /** Skips the remaining rules of the stage, to save time. None of them may concern the packet: iptables leaves it out. */
  | { readonly kind: "skip" }
  /** Counts the packet: see nftables-counts.ts. Only with nf_tables. */
  | { readonly kind: "count" }
  /** Counts the packet too, and notes one of its addresses, its protocol and its port for a moment. Only with nf_tables. */
  | { readonly kind: "record"; readonly side: "source" | "destination" };

export interface PacketRule {
  /** Identifies the rule: unique in its namespace and stable over restarts; at most 96 characters of [a-z0-9_.:/-]. */
  readonly key: string;
  /** The address family, `ip` by default. A namespace has tables or chains only for the families of its rules. */
  readonly family?: "ip" | "ip6";
  readonly hook: PacketHook;
  /**
   * With nf_tables, the stage that has the rule instead of its action's own. Each stage that has rules is a chain, which
   * costs every packet time. Address translation cannot be moved.
   */
  readonly stage?: Stage;
  readonly match: PacketMatch;
  readonly action: PacketAction;
}

/**
 * All wanted rules of one namespace. Within a hook, zones come first, then marks, then address translation, then reject, drop and
 * accept (in prerouting and postrouting, these come between marks and translation). Rules of one kind keep the order of the list.
 */
export type PacketRules = readonly PacketRule[];

export interface RuleDrift {
  readonly key: string;
  readonly state: "present" | "missing" | "different" | "extra";
  /** The rule in the notation of the back-end. */
  readonly wanted?: string;
  readonly found?: string;
}

/**
 * Writes packet filter rules in the network namespace that the calling thread is in. It is synchronous, so it belongs in the
 * data-plane Worker.
 */
export interface PacketFilter {
  readonly name: "nftables" | "iptables-nft" | "iptables-legacy";
  /** Brings our rules in the namespace to exactly `wanted`, in one transaction; nothing is written when nothing differs. */
  apply(wanted: PacketRules): { readonly changed: number };
  /** Compares the rules with `wanted` without writing anything. */
  observe(wanted: PacketRules): readonly RuleDrift[];
  /** Removes all our rules, chains and tables. */
  clear(): void;
}

/** A rule cannot be written by any back-end; the error names the rule and the reason. Nothing was written. */
export class PacketRuleError extends Error {
  override readonly name = "PacketRuleError";

  constructor(
    readonly key: string,
    readonly reason: string,
  ) {
    super(`packet-filter rule ${key}: ${reason}`);
  }
}

/** A back-end failed; the message says what was tried, and what the kernel or the command answered. */
export class PacketFilterError extends Error {
  override readonly name = "PacketFilterError";
}
