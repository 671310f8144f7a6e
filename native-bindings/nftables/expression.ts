/**
 * Describes nf_tables expressions, the steps of a rule in their order. Each loads a register, compares one, or acts.
 *
 * Sixteen 4-byte registers hold all data, and a verdict has a register of its own (0). The register numbers 1…4 name 16-byte
 * registers, and 8…23 the 4-byte ones. Use {@link slot}, which gives each 4-byte register the number that the kernel prints.
 *
 * Values are raw bytes as they are in the register: addresses and ports in network byte order; marks, ct states and fib types in
 * the host's. Source: include/uapi/linux/netfilter/nf_tables.h.
 */

export const VERDICT_REGISTER = 0;

/** Returns the kernel's number for the 4-byte register with this index, 0…15. */
export function slot(index: number): number {
  return index % 4 === 0 ? 1 + index / 4 : 8 + index;
}

export type Verdict =
  | { readonly kind: "accept" | "drop" | "continue" | "break" | "return" }
  | { readonly kind: "jump" | "goto"; readonly chain: string };

export const META_KEYS = {
  length: 0,
  protocol: 1,
  priority: 2,
  mark: 3,
  iif: 4,
  oif: 5,
  iifname: 6,
  oifname: 7,
  iiftype: 8,
  oiftype: 9,
  nfproto: 15,
  l4proto: 16,
  pkttype: 19,
} as const;
export type MetaKey = keyof typeof META_KEYS;

export const CT_KEYS = {
  state: 0,
  direction: 1,
  status: 2,
  mark: 3,
  protocol: 10,
  destinationPort: 12,
  zone: 17,
  sourceIp: 19,
  destinationIp: 20,
  sourceIp6: 21,
  destinationIp6: 22,
} as const;
export type CtKey = keyof typeof CT_KEYS;

export const PAYLOAD_BASES = { link: 0, network: 1, transport: 2 } as const;
export const COMPARE_OPERATORS = { eq: 0, neq: 1, lt: 2, lte: 3, gt: 4, gte: 5 } as const;
export const NAT_TYPES = { source: 0, destination: 1 } as const;
export const NAT_FAMILIES = { ip: 2, ip6: 10 } as const;
export const REJECT_TYPES = { icmp: 0, "tcp-reset": 1, icmpx: 2 } as const;
export const FIB_RESULTS = { oif: 1, oifname: 2, type: 3 } as const;
export const NUMGEN_MODES = { increment: 0, random: 1 } as const;
export const DYNSET_OPERATIONS = { add: 0, update: 1 } as const;

/** What `xfrm` loads of the IPsec transformation of a packet. */
export const XFRM_KEYS = { requestId: 5, spi: 6 } as const;

/** What `rt` loads of a packet's route: the TCP segment size that fits it and the route back, in the host's byte order. */
export const ROUTE_KEYS = { tcpmss: 3 } as const;
export const BYTE_ORDER_OPERATIONS = { ntoh: 0, hton: 1 } as const;
export const OPTION_HEADERS = { tcp: 1 } as const;

export type Expression =
  /** Loads packet metadata into `destination`, or sets it from `source`. */
  | {
      readonly kind: "meta";
      readonly key: MetaKey;
      readonly destination?: number;
      readonly source?: number;
    }
  /** Loads `length` bytes at `offset` of a header. */
  | {
      readonly kind: "payload";
      readonly base: keyof typeof PAYLOAD_BASES;
      readonly offset: number;
      readonly length: number;
      readonly destination: number;
    }
  /** Ends the evaluation of the rule unless the comparison is true. */
  | {
      readonly kind: "cmp";
      readonly source: number;
      readonly operator: keyof typeof COMPARE_OPERATORS;
      readonly value: Uint8Array;
    }
  /** Computes destination = (source & mask) ^ xor. */
  | {
      readonly kind: "bitwise";
      readonly source: number;
      readonly destination: number;
      readonly length: number;
      readonly mask: Uint8Array;
      readonly xor: Uint8Array;
    }
  | { readonly kind: "immediate"; readonly destination: number; readonly value: Uint8Array }
  | { readonly kind: "verdict"; readonly verdict: Verdict }
  /**
   * Looks up the register(s) from `source` in a set. Without `destination`, the evaluation of the rule continues if the key
   * exists (with `invert`: if it does not). With `destination`, the map's value is loaded into it; for a verdict map it is
   * {@link VERDICT_REGISTER}. `setId` names a set that is created in the same batch, and is required for anonymous sets.
   */
  | {
      readonly kind: "lookup";
      readonly set: string;
      readonly source: number;
      readonly destination?: number;
      readonly setId?: number;
      readonly invert?: boolean;
    }
  /**
   * Adds the key in the register(s) from `source` to a set, and counts the packet in that element; `update` also renews its timeout. A
   * `dynset` that does anything else with the element is read as `unknown`.
   */
  | {
      readonly kind: "dynset";
      readonly set: string;
      readonly operation: keyof typeof DYNSET_OPERATIONS;
      readonly source: number;
      readonly counter: true;
    }
  /**
   * Translates the source or destination address. `flags` are NF_NAT_RANGE_* bits (4 random, 8 persistent, 16 fully random),
   * without those that follow from the registers.
   */
  | {
      readonly kind: "nat";
      readonly type: keyof typeof NAT_TYPES;
      readonly family: keyof typeof NAT_FAMILIES;
      readonly address?: number;
      readonly addressMax?: number;
      readonly port?: number;
      readonly portMax?: number;
      readonly flags?: number;
    }
  | { readonly kind: "masq"; readonly port?: number; readonly portMax?: number; readonly flags?: number }
  | { readonly kind: "redir"; readonly port?: number; readonly portMax?: number; readonly flags?: number }
  | { readonly kind: "reject"; readonly type: keyof typeof REJECT_TYPES; readonly code?: number }
  /**
   * Loads a connection tracking value into `destination`, or sets it from `source`. `direction` is 0 for original and 1 for
   * reply.
   */
  | {
      readonly kind: "ct";
      readonly key: CtKey;
      readonly destination?: number;
      readonly source?: number;
      readonly direction?: number;
    }
  /** Looks up an address in the routing tables; `flags` are NFTA_FIB_F_* bits. */
  | {
      readonly kind: "fib";
      readonly result: keyof typeof FIB_RESULTS;
      readonly flags: number;
      readonly destination: number;
    }
  /**
   * Loads a property of one IPsec transformation that the packet has behind it (`direction` 0) or ahead of it (1). Ends the
   * evaluation of the rule when there is none.
   */
  | {
      readonly kind: "xfrm";
      readonly key: keyof typeof XFRM_KEYS;
      readonly direction: number;
      /** Number of the transformation, from 0. */
      readonly index: number;
      readonly destination: number;
    }
  /** Generates a number: destination = offset + (counter or random number) mod modulus, in the host's byte order. */
  | {
      readonly kind: "numgen";
      readonly mode: keyof typeof NUMGEN_MODES;
      readonly modulus: number;
      readonly offset: number;
      readonly destination: number;
    }
  /**
   * Hashes `length` bytes from `source`: destination = offset + hash scaled to modulus, in the host's byte order. Without `seed`
   * the kernel draws one. It does not report an offset of 0.
   */
  | {
      readonly kind: "hash";
      readonly source: number;
      readonly destination: number;
      readonly length: number;
      readonly modulus: number;
      readonly seed?: number;
      readonly offset?: number;
    }
  | { readonly kind: "rt"; readonly key: keyof typeof ROUTE_KEYS; readonly destination: number }
  /** Converts `length` bytes, which are numbers of `size` bytes each. */
  | {
      readonly kind: "byteorder";
      readonly source: number;
      readonly destination: number;
      readonly operation: keyof typeof BYTE_ORDER_OPERATIONS;
      readonly length: number;
      readonly size: number;
    }
  /** Writes into the option with the number `type`. An `exthdr` that does anything else is read as `unknown`. */
  | {
      readonly kind: "exthdr";
      readonly source: number;
      readonly type: number;
      readonly offset: number;
      readonly length: number;
      readonly header: keyof typeof OPTION_HEADERS;
    }
  /** Exempts the packet from connection tracking; this works only before connection tracking. */
  | { readonly kind: "notrack" }
  | { readonly kind: "counter"; readonly packets?: bigint; readonly bytes?: bigint }
  /** An expression that this codec does not know, or that has unknown values; `data` is the payload of its attribute. */
  | { readonly kind: "unknown"; readonly name: string; readonly data: Uint8Array };

export type ExpressionOf<K extends Expression["kind"]> = Extract<Expression, { kind: K }>;
