/**
 * Describes the objects of nf_tables: tables contain chains, sets and maps; chains contain rules; rules are lists of expressions.
 */
import type { Expression, Verdict } from "./expression.js";

/** Numbers of the address families: NFPROTO_* of linux/netfilter.h. */
export const FAMILIES = { inet: 1, ip: 2, arp: 3, netdev: 5, bridge: 7, ip6: 10 } as const;
export type Family = keyof typeof FAMILIES;

/** Numbers of the hooks: NF_INET_*. */
export const HOOKS = { prerouting: 0, input: 1, forward: 2, output: 3, postrouting: 4 } as const;
/** Number of the hook `ingress` in the family netdev: NF_NETDEV_INGRESS. */
export const NETDEV_INGRESS = 0;
/** Number of that hook in the family inet: NF_INET_INGRESS. */
export const INET_INGRESS = 5;
export type Hook = keyof typeof HOOKS | "ingress";

export interface TableId {
  readonly family: Family;
  readonly table: string;
}

export interface Table extends TableId {
  /** Flags of the table, NFT_TABLE_F_* bits. */
  readonly flags?: number;
  readonly handle?: bigint;
}

export interface ChainBase {
  /** Type of the chain: `filter`, `nat`, or `route` (output only: a packet whose mark or address changes is routed again). */
  readonly type: "filter" | "nat" | "route";
  readonly hook: Hook;
  /** Name of the device whose received packets the chain sees; for the hook `ingress` alone. */
  readonly device?: string;
  /** Takes the place of `device` for a chain with several, or with a prefix such as `eth*`. It is not written. */
  readonly devices?: readonly string[];
  readonly priority: number;
  /** The chain's policy, `accept` by default. */
  readonly policy?: "accept" | "drop";
}

export interface Chain extends TableId {
  readonly name: string;
  /** Hook and priority of a base chain; absent for a regular chain, which is reached by jump or goto. */
  readonly base?: ChainBase;
  readonly handle?: bigint;
}

export interface Rule extends TableId {
  readonly chain: string;
  readonly expressions: readonly Expression[];
  /** User data of at most 256 bytes; see comment.ts for text that nft(8) shows. */
  readonly userdata?: Uint8Array;
  /** Handle of the rule, which the kernel assigns. */
  readonly handle?: bigint;
  /** Handle of the rule after which (or, inserting, before which) this one goes. */
  readonly position?: bigint;
}

export interface SetDefinition extends TableId {
  /** Name of the set; `__set%d` or `__map%d` for an anonymous one, which the kernel numbers. */
  readonly name: string;
  /** Flags of the set, NFT_SET_* bits. */
  readonly flags: number;
  /** Type of the key as nft(8) numbers it; for a concatenation, see {@link concatenatedType}. */
  readonly keyType: number;
  /** Length of the key in bytes, with each field of a concatenation padded to a multiple of 4. */
  readonly keyLength: number;
  /** Type of a map's values: NFT_DATA_VERDICT for a verdict map, otherwise as nft(8) numbers it. */
  readonly dataType?: number;
  readonly dataLength?: number;
  /** Id that refers to the set within the batch that creates it, and is unique there. The kernel requires one at creation. */
  readonly id?: number;
  /** The most elements that the set may have. */
  readonly size?: number;
  /** After how long elements expire, and how often the kernel removes them; with NFT_SET_TIMEOUT. It is not read back. */
  readonly expiry?: { readonly timeoutMs: number; readonly intervalMs: number };
  /** Length of each field in bytes, for concatenations with intervals. */
  readonly fieldLengths?: readonly number[];
  readonly userdata?: Uint8Array;
  readonly handle?: bigint;
}

export interface SetElement {
  /** Key of the element; absent for the catch-all element. */
  readonly key?: Uint8Array;
  /** Last key of an interval in a concatenation. */
  readonly keyEnd?: Uint8Array;
  /** Value of an element in a map. */
  readonly value?: Uint8Array;
  /** Verdict of an element in a verdict map. */
  readonly verdict?: Verdict;
  /** What the kernel has counted for the element. It is not written. */
  readonly counter?: { readonly packets: bigint; readonly bytes: bigint };
  /** The time that an element with a timeout has left. It is not written. */
  readonly expiresInMs?: number;
  /** Flags of the element, NFT_SET_ELEM_* bits. */
  readonly flags?: number;
  readonly userdata?: Uint8Array;
}

/** The type number that nft(8) gives to a concatenation: six bits for each field, with the first one highest. */
export function concatenatedType(...types: readonly number[]): number {
  return types.reduce((sum, type) => (sum << 6) | type, 0);
}
