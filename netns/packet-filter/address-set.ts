/** The sets that rules name: long lists of addresses, and the records of refused packets. Only nf_tables has them. */
import { createHash } from "node:crypto";
import { ipToBytes } from "../../native-bindings/address-text.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { concatenatedType, type SetDefinition, type SetElement } from "../../native-bindings/nftables/objects.js";

type SetFamily = "ip" | "ip6";

export interface NamedSet extends Omit<SetDefinition, "family" | "table"> {
  readonly elements: readonly SetElement[];
}

export const ADDRESS_KEYS = {
  ip: { keyType: nft.KEY_TYPE_IPV4_ADDRESS, keyLength: 4 },
  ip6: { keyType: nft.KEY_TYPE_IPV6_ADDRESS, keyLength: 16 },
} as const;

/** Records are read every few seconds. This leaves time for a reader that is busy, or is being restarted. */
export const RECORD_TIMEOUT_MS = 30_000;
const RECORD_EXPIRY = { timeoutMs: RECORD_TIMEOUT_MS, intervalMs: 5000 } as const;
export const MAX_RECORDS = 1024;

/**
 * The name follows from the addresses, and the kernel lets nobody change the set while a rule uses it. So rules are
 * compared by that name, and a resync takes no longer with 10,000 prefixes than with one.
 */
export class AddressSet {
  readonly name: string;
  readonly #family: SetFamily;
  readonly #runs: readonly { readonly first: bigint; readonly last: bigint }[];

  /** @param runs in ascending order; they neither overlap nor touch */
  constructor(family: SetFamily, runs: readonly { readonly first: bigint; readonly last: bigint }[]) {
    this.name = `addresses-${digest(runs.map(({ first, last }) => `${first}-${last}`).join())}`;
    this.#family = family;
    this.#runs = runs;
  }

  /** An interval is its first address, and the one after its last unless it ends with the last of all. */
  definition(): NamedSet {
    const { keyLength } = ADDRESS_KEYS[this.#family];
    const keyOf = (value: bigint) => Buffer.from(value.toString(16).padStart(2 * keyLength, "0"), "hex");
    const end = 1n << BigInt(8 * keyLength);
    const elements = this.#runs.flatMap(({ first, last }) => [
      { key: keyOf(first) },
      ...(last + 1n < end ? [{ key: keyOf(last + 1n), flags: nft.NFT_SET_ELEM_INTERVAL_END }] : []),
    ]);
    const flags = nft.NFT_SET_CONSTANT | nft.NFT_SET_INTERVAL;
    return { name: this.name, ...ADDRESS_KEYS[this.#family], flags, elements };
  }
}

/**
 * Single addresses that come and go while rules use them: see nftables-sets.ts. Rules are compared by its name alone.
 */
export class ChangingSet {
  readonly name: string;
  readonly family: SetFamily;
  readonly #addresses: () => readonly string[];

  /** @param addresses returns those that the set is to have now */
  constructor(family: SetFamily, id: string, addresses: () => readonly string[]) {
    this.name = `changing-${digest(id)}`;
    this.family = family;
    this.#addresses = addresses;
  }

  definition(): NamedSet {
    const elements = this.#addresses().map((address) => ({ key: ipToBytes(address) }));
    return { name: this.name, ...ADDRESS_KEYS[this.family], flags: 0, elements };
  }
}

/** The set in which a rule with the action `record` counts packets by address, protocol and port. */
export function recordSet(ruleKey: string, family: SetFamily): NamedSet {
  const { keyType, keyLength } = ADDRESS_KEYS[family];
  return {
    // Sets are compared by their names, and the age of a record follows from the timeout.
    name: `recent-${digest(`${ruleKey} ${RECORD_TIMEOUT_MS}`)}`,
    keyType: concatenatedType(keyType, nft.KEY_TYPE_INET_PROTOCOL, nft.KEY_TYPE_INET_SERVICE),
    keyLength: keyLength + 8,
    flags: nft.NFT_SET_TIMEOUT | nft.NFT_SET_EVAL,
    expiry: RECORD_EXPIRY,
    size: MAX_RECORDS,
    elements: [],
  };
}

/** The kernel names the anonymous sets, which go with their rules. */
export function isNamedSet(name: string): boolean {
  return !name.startsWith("__");
}

function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 20);
}
